package main

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
	"railyard/internal/support/errtext"
	"railyard/rma"
)

// transfer is the history of one put, get or flush. Its source holds ones, and its destination starts as zeros.
type transfer struct {
	kind     rma.OpKind
	from, to *life
	began    time.Time
	key      rma.Key
	src, dst []byte

	// Owner of the rest: ledger.mu.
	canceled bool // its requester has canceled it
	ownerEnd bool // its requester has stopped, and protoactor drops a result that was in the mailbox then
	results  int
	err      error
	final    []byte // dst at the time of a result after which it must not change
}

func (x *transfer) String() string {
	return fmt.Sprintf("%s of %d bytes from node %d to node %d at %s", x.kind, len(x.src), x.from.Index, x.to.Index, clock(x.began))
}

func (p *program) newTransfer(from, to *life) *transfer {
	size := pick(p, 8, 4<<10, 100<<10, 300<<10)
	x := &transfer{kind: pick(p, rma.PutOp, rma.PutOp, rma.GetOp, rma.FlushOp), from: from, to: to, began: time.Now()}
	if x.kind != rma.FlushOp {
		x.src, x.dst = bytes.Repeat([]byte{1}, size), make([]byte, size)
		region, err := to.Register(map[rma.OpKind][]byte{rma.PutOp: x.dst, rma.GetOp: x.src}[x.kind], rma.RemoteRead|rma.RemoteWrite)
		require.NoError(p.t, err)
		x.key = region.Key()
	}
	p.locked(func() { p.transfers = append(p.transfers, x) })
	return x
}

func (x *transfer) message(id uint64) any {
	switch x.kind {
	case rma.PutOp:
		return &rma.Put{ID: id, Key: x.key, Data: x.src}
	case rma.GetOp:
		return &rma.Get{ID: id, Key: x.key, Dst: x.dst}
	default:
		return &rma.Flush{ID: id}
	}
}

// completed checks a result against the destination. ended means that the endpoint had ended before the transfer began.
func (l *ledger) completed(x *transfer, err error, ended bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	unknown, canceled := errors.Is(err, rma.ErrOutcomeUnknown), errors.Is(err, rma.ErrCanceled)
	if x.results, x.err = x.results+1, err; !unknown || x.kind == rma.GetOp {
		x.final = bytes.Clone(x.dst)
	}
	switch {
	case x.results > 1:
		l.fail("%v has a second result: %v", x, err)
	case errtext.Result(err) != nil:
		l.fail("%v: %v", x, errtext.Result(err))
	case err == nil && !bytes.Equal(x.dst, x.src):
		l.fail("%v succeeded without its data", x)
	case ended && (err == nil || unknown):
		l.fail("%v on an endpoint that had ended: %v", x, err)
	case err != nil && !unknown && !canceled && bytes.Contains(x.dst, []byte{1}):
		l.fail("%v was reported as not performed, and wrote: %v", x, err)
	case err != nil && !ended && !x.canceled && !l.faulted(x.began.Add(-noticed), hard, x.from.Index, x.to.Index):
		l.fail("%v failed without a fault: %v", x, err)
	}
}

// openTransfer describes a transfer that lacks its result, or has written since, or returns "". Called with the lock held.
func (l *ledger) openTransfer() string {
	for _, x := range l.transfers {
		if x.results == 0 && !x.ownerEnd && x.from.ended.IsZero() {
			return fmt.Sprintf("%v has no result", x)
		}
		if x.final != nil && !bytes.Equal(x.final, x.dst) {
			return fmt.Sprintf("%v wrote after its result: %v", x, x.err)
		}
	}
	return ""
}

// endpointTo returns an endpoint between two nodes, or nil. It is often the one used last, which may have ended.
func (p *program) endpointTo(from, to *life) *endpoint.Endpoint {
	pair := [2]int{from.Index, to.Index}
	if last := p.endpoints[pair]; last.from == from && (last.to == to || last.Err() != nil) && p.rng.IntN(3) > 0 {
		return last.Endpoint
	}
	var e *endpoint.Endpoint
	p.timed("Connect", 300*time.Millisecond, 0, func(d time.Duration) { e, _ = from.Connect(p.within(d), to.Address()) })
	if e != nil {
		p.endpoints[pair] = connection{e, from, to}
	}
	return e
}

type connection struct {
	*endpoint.Endpoint
	from, to *life
}

// crash makes a requester panic.
type crash struct{}

// requester returns an actor whose incarnations each request one batch, numbered from 0, and check the results.
func (p *program) requester(e *endpoint.Endpoint, batches [][]*transfer) actor.ReceiveFunc {
	incarnation, ended := -1, e.Err() != nil
	return func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			incarnation++
			for id, x := range batches[incarnation] {
				ctx.Request(e.PID(), x.message(uint64(id)))
			}
		case *rma.Done:
			p.completed(batches[incarnation][m.ID], m.Err, ended)
		case *rma.Orphaned:
			p.completed(batches[0][m.ID], m.Err, ended)
		case *rma.Cancel:
			ctx.Request(e.PID(), m)
		case crash:
			time.Sleep(3 * time.Millisecond) // results pile up in the mailbox
			panic("the requester fails")
		case *actor.DeadLetterResponse:
			p.locked(func() { p.fail("a request to an endpoint became a dead letter") })
		}
	}
}

func (p *program) requestRMA() { p.requestRMAFrom(p.running(-1)) }

// requestRMAFrom has an actor request operations by message. It may then cancel one, stop, or fail and use the same IDs again.
func (p *program) requestRMAFrom(from *life) {
	to := p.running(from.Index)
	e := p.endpointTo(from, to)
	if e == nil {
		return
	}
	fate := pick(p, "", "", "cancel", "stop", "restart")
	batches := make([][]*transfer, map[bool]int{false: 1, true: 2}[fate == "restart"])
	for i := range batches {
		for range 1 + p.rng.IntN(4) {
			batches[i] = append(batches[i], p.newTransfer(from, to))
		}
	}
	p.locked(func() {
		for _, x := range batches[0] {
			x.canceled, x.ownerEnd = fate == "cancel", fate == "stop"
		}
	})
	root, ended := from.System.Root, e.Err() != nil
	pid := root.Spawn(pick(p, kinds["default"], kinds["batching"])(p.requester(e, batches)))
	time.Sleep(pick(p, 0, 300*time.Microsecond, 3*time.Millisecond))
	switch fate {
	case "cancel":
		root.Send(pid, &rma.Cancel{ID: uint64(p.rng.IntN(len(batches[0])))})
	case "stop":
		from.System.EventStream.Subscribe(func(event any) {
			if letter, ok := event.(*actor.DeadLetterEvent); ok && pid.Equal(letter.PID) {
				if m, ok := letter.Message.(*rma.Done); ok {
					p.completed(batches[0][m.ID], m.Err, ended)
				}
			}
		})
		require.NoError(p.t, root.StopFuture(pid).Wait())
	case "restart":
		root.Send(pid, crash{})
		time.Sleep(4 * time.Millisecond) // the second batch starts on the endpoint as the program knows it
	}
}

// blockingRMA makes a put, get or flush with a short deadline. Only a put may wait beyond it, for the cancel's confirmation.
func (p *program) blockingRMA() {
	from := p.running(-1)
	to := p.running(from.Index)
	e := p.endpointTo(from, to)
	if e == nil {
		return
	}
	x, ended, grace := p.newTransfer(from, to), e.Err() != nil, time.Duration(0)
	if x.canceled = true; x.kind == rma.PutOp {
		grace = cancelWait
	}
	p.timed(x.String(), p.shortDeadline(), grace, func(d time.Duration) {
		switch ctx := p.within(d); x.kind {
		case rma.PutOp:
			p.completed(x, e.Put(ctx, x.key, 0, x.src), ended)
		case rma.GetOp:
			p.completed(x, e.Get(ctx, x.key, 0, x.dst), ended)
		default:
			p.completed(x, e.Flush(ctx), ended)
		}
	})
}
