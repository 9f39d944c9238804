package inlet

import (
	"sync/atomic"

	"railyard/endpoint"
	"railyard/endpoint/flow/inbound"
	"railyard/endpoint/session"
	"railyard/wire"
)

// inflow counts what one peer has sent in one session and local actors have not processed.
//
// Owner: Table.inflows until the endpoint ends, and then the charges that remain. All methods may be called from any goroutine.
type inflow struct {
	link    atomic.Pointer[link] // nil once the endpoint has ended, so that a stuck actor's messages do not keep it in memory
	address *string              // not within the inflow, since local.Origins may outlive that
	member  *inbound.Peer        // nil if the endpoint is not in the budget
	step    uint64               // see endpoint.Peer.ReportStep
	arrived atomic.Uint64        // bytes of the window, in total
	grown   atomic.Uint64        // what decoding has added to those
	held    atomic.Int64         // bytes of the window
	memory  atomic.Int64         // bytes of the heap, plus endedFlag once the endpoint has ended
	pool    *atomic.Int64        // also counts memory from then on
	marks   atomic.Int64         // credit marks
	// queries counts the marks that are queries. queried is set if one has arrived since the last reportBlocked.
	queries atomic.Int64
	queried atomic.Bool
	// unnamed is the account of the targets whose names the session does not keep.
	unnamed account
}

// link is an endpoint, and the node's view of it.
type link struct {
	from *endpoint.Endpoint
	peer endpoint.Peer
}

// endedFlag is part of inflow.memory, so that one atomic operation tells on which side of the session's end a change falls.
const endedFlag = 1 << 62

func newInflow(from *endpoint.Endpoint) *inflow {
	peer := endpoint.PeerOf(from)
	in := &inflow{address: new(from.Address()), step: peer.ReportStep()}
	in.link.Store(&link{from, peer})
	in.unnamed.in = in
	return in
}

// add counts messages that have arrived, or with negative arguments, that have been processed.
func (in *inflow) add(size, memory int64) {
	in.held.Add(size)
	if in.memory.Add(memory) >= endedFlag {
		in.pool.Add(memory)
	}
}

// end moves the memory to a pool. It is called once.
func (in *inflow) end(pool *atomic.Int64) {
	in.pool = pool
	pool.Add(in.memory.Add(endedFlag) - endedFlag)
	in.link.Store(nil)
}

func (in *inflow) memoryHeld() uint64 { return load(&in.memory) % endedFlag }

// account says where the credit of a message goes back to. That of an interned target is kept with the session's name.
type account struct {
	in    *inflow
	inlet atomic.Pointer[Inlet] // a cache
}

func (t *Table) inflow(from *endpoint.Endpoint) *inflow {
	if in, ok := t.inflows.Load(from); ok {
		return in.(*inflow)
	}
	in, _ := t.inflows.LoadOrStore(from, newInflow(from))
	if from.Err() != nil { // EndpointDown may have run already
		t.Down(from)
	}
	return in.(*inflow)
}

func (t *Table) account(from *endpoint.Endpoint, target *session.Name) *account {
	notes := endpoint.NotesOf(target)
	if notes == nil {
		return &t.inflow(from).unnamed
	}
	if a, ok := notes.Target.Load().(*account); ok {
		return a
	}
	a := &account{in: t.inflow(from)}
	notes.Target.CompareAndSwap(nil, a)
	return notes.Target.Load().(*account) // ours, or another reader's
}

// lockInlet returns the locked inlet of the account's target.
func (t *Table) lockInlet(a *account, target string) *Inlet {
	if l := a.inlet.Load(); l != nil && l.lock() {
		return l
	}
	l := t.lock(t.node.LocalID(target))
	if a != &a.in.unnamed && l.to.id != deadLetterID {
		a.inlet.Store(l)
	}
	return l
}

// refunds are settled charges, to be paid once no lock is held.
type refunds []charge

func (r refunds) add(c *charge) refunds {
	if last := len(r) - 1; last >= 0 && c.count > 0 && r[last].count > 0 && r[last].account == c.account {
		r[last].absorb(c)
		return r
	}
	return append(r, *c)
}

func (r refunds) pay() {
	for i := range r {
		c, in := &r[i], r[i].account.in
		switch l := in.link.Load(); {
		case c.count > 0:
			in.add(-int64(c.size), -int64(c.memory))
			if l != nil {
				l.peer.Consumed(c.bytes)
			}
		case l == nil:
		case c.stall:
			target, _ := wire.ParseQuery(c.mark)
			l.peer.Notify(wire.WindowChange{Kind: wire.WindowStall, Actor: string(target)})
		default:
			in.marks.Add(-1)
			l.peer.ReturnMark(c.mark)
		}
	}
}

// collect has the sessions take even small amounts of the paid credit now. A reader need not call it, since it is about to lock its
// session anyway.
func (r refunds) collect() {
	for i := range r {
		if l := r[i].account.in.link.Load(); l != nil {
			l.peer.Collect()
		}
	}
}

// pressing reports whether so much credit is held that a sender may be waiting for it.
func (in *inflow) pressing() bool {
	return in.held.Load() >= int64(in.step) || in.marks.Load() > 0
}

func (t *Table) anyPressing() bool {
	if t.governor.short.Load() {
		return true
	}
	pressing := false
	t.inflows.Range(func(_, v any) bool {
		pressing = v.(*inflow).pressing()
		return !pressing
	})
	return pressing
}
