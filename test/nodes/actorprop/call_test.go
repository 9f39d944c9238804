package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/errtext"
	"railyard/rma"
)

// call is the history of one call to an oracle. Its request and its reply are its number.
type call struct {
	id            int
	from          *life
	to, via       int    // nodes; via forwards the request, unless it is to
	behavior      string // of the oracle
	sent, expires time.Time
	hurried       bool // it may end before its reply
	canceled      bool // it ends by a cancel, and has no deadline

	// Owner of the rest: ledger.mu.
	runs, results int
	denied        error // it was reported as not run
}

func (c *call) String() string {
	return fmt.Sprintf("call %d (%s, sent %s) from node %d via %d to %d", c.id, c.behavior, clock(c.sent), c.from.Index, c.via, c.to)
}

var errOracle = errors.New("the oracle declines")

// patientCall is the limit of a call that is expected to be answered.
const patientCall = 20 * time.Second

// setupCalls gives a new incarnation the actors that forward and answer calls, and the one that gets the answers of AskAsync.
func (p *program) setupCalls(l *life) {
	for name, receive := range map[string]actor.ReceiveFunc{"oracle": p.oracle, "gateway": p.gateway, "asker": p.asker} {
		_, err := l.System.Root.SpawnNamed(kinds[pick(p, "default", "batching", "priority")](receive), name)
		require.NoError(p.t, err)
	}
}

func (p *program) callOf(ctx actor.Context) (c *call, request []byte) {
	if request, _ = ctx.Message().([]byte); request != nil {
		id, _ := strconv.Atoi(string(request))
		p.locked(func() { c = p.calls[id] })
	}
	return c, request
}

func (p *program) gateway(ctx actor.Context) {
	if c, _ := p.callOf(ctx); c != nil {
		ctx.Forward(actor.NewPID(p.cluster.Address(c.to, 0), "oracle"))
	}
}

func (p *program) oracle(ctx actor.Context) {
	c, request := p.callOf(ctx)
	if c == nil {
		return
	}
	deadline, limited := actors.Deadline(ctx)
	p.locked(func() {
		switch c.runs++; {
		case c.runs > 1:
			p.fail("%v ran twice", c)
		case c.denied != nil:
			p.fail("%v ran after it was reported as not run: %v", c, c.denied)
		case limited == c.canceled || limited && (deadline.Before(c.expires) || deadline.After(c.expires.Add(time.Since(c.sent)))):
			p.fail("%v expires at %s, and its actor sees %s", c, clock(c.expires), clock(deadline))
		}
	})
	switch sender, root := ctx.Sender(), ctx.ActorSystem().Root; c.behavior {
	case "error":
		ctx.Respond(fmt.Errorf("<%s>: %w", request, errOracle))
	case "late":
		time.AfterFunc(lateReply, func() { root.Send(sender, request) })
	case "later": // it outlasts a kill, which takes half a second
		time.AfterFunc(2*lateReply, func() { root.Send(sender, request) })
	case "twice":
		time.AfterFunc(time.Millisecond, func() { root.Send(sender, request) })
		fallthrough
	default:
		ctx.Respond(request)
	}
}

func (p *program) asker(ctx actor.Context) {
	if a, ok := ctx.Message().(*actors.Answer); ok {
		p.returned(a.Tag.(*call), a.Reply, a.Err)
	}
}

// callOracles makes several calls at once, in each form, to any node's oracle.
func (p *program) callOracles() {
	from := p.running(-1)
	for range 1 + p.rng.IntN(6) {
		to := p.rng.IntN(nodes)
		c := &call{from: from, to: to, via: pick(p, to, to, p.rng.IntN(nodes)), behavior: pick(p, "echo", "twice", "late", "error")}
		c.hurried, c.canceled = p.rng.IntN(3) == 0, p.rng.IntN(3) == 0
		p.startCall(c, p.rng.IntN(2) == 0)
	}
}

func (p *program) startCall(c *call, async bool) {
	limit := patientCall
	if c.hurried {
		limit = p.shortDeadline()
	}
	c.sent, c.expires = time.Now(), time.Now().Add(limit)
	p.locked(func() { c.id, p.calls = len(p.calls), append(p.calls, c) })
	ctx := p.within(limit)
	if c.canceled {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(context.Background())
		time.AfterFunc(limit, cancel)
	}
	to, request := actor.NewPID(p.cluster.Address(c.via, pick(p, 0, 0, 1)), "oracle"), []byte(strconv.Itoa(c.id))
	if c.via != c.to {
		to.Id = "gateway"
	}
	if !async {
		go func() {
			reply, err := c.from.Ask(ctx, to, request)
			p.returned(c, reply, err)
		}()
	} else if err := c.from.AskAsync(ctx, to, request, c.from.PID("asker"), c); err != nil {
		p.returned(c, nil, err)
	}
}

// callAcrossRestart has two incarnations of a node wait for the same slow oracle. The reply to the first must not reach the second.
func (p *program) callAcrossRestart() {
	p.restart()
	node := p.running(-1).Index
	to := p.running(node).Index
	for range 2 {
		p.endNode(p.lives[node], false)
		p.restart()
		p.startCall(&call{from: p.lives[node], to: to, via: to, behavior: "later"}, false)
		time.Sleep(lateReply / 4)
	}
}

// returned checks the result of a call.
func (l *ledger) returned(c *call, reply any, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var answered *actors.ReplyError
	text, _ := reply.([]byte)
	switch c.results++; {
	case c.results > 1:
		l.fail("%v has a second result", c)
	case errtext.Result(err) != nil:
		l.fail("%v: %v", c, errtext.Result(err))
	case time.Now().After(c.expires):
		l.fail("%v returned after its context ended at %s", c, clock(c.expires))
	case err == nil:
		if string(text) != strconv.Itoa(c.id) || c.behavior == "error" {
			l.fail("%v got the reply %q", c, text)
		}
	case errors.As(err, &answered):
		if !strings.HasPrefix(answered.Error(), fmt.Sprintf("<%d>", c.id)) || !errors.Is(err, errOracle) {
			l.fail("%v got the error %q, registered: %t", c, answered, errors.Is(err, errOracle))
		}
	case !c.hurried && !errors.Is(err, rma.ErrWindowFull) && !l.faulted(c.sent.Add(-noticed), hard, c.from.Index, c.via, c.to):
		l.fail("%v failed without a fault: %v", c, err)
	case !errors.Is(err, rma.ErrOutcomeUnknown):
		if c.denied = err; c.runs > 0 {
			l.fail("%v ran, and was reported as not run: %v", c, err)
		}
	}
}

// openCall describes a call that has no result yet, or returns "". Called with the lock held.
func (l *ledger) openCall() string {
	for _, c := range l.calls {
		if c.results == 0 && c.from.ended.IsZero() {
			return fmt.Sprintf("%v has no result", c)
		}
	}
	return ""
}
