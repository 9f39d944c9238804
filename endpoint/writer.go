package endpoint

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rma"
)

// writeToken is the right to write to one connection. It is acquired without the endpoint's lock, by the connection's writer goroutine or
// by a caller that writes inline.
//
// Invariant: after every call of acquire, successful or not, some holder calls the session for data, so no wake-up is lost.
type writeToken struct {
	state atomic.Uint32
	// turn says how the holder makes its next write.
	turn atomic.Uint32
	// running is set by the first Fill. Until then only Kick may wake the connection, because it remembers a Kick but would ignore
	// WriteNow, and the token would never be released.
	running atomic.Bool
}

// Values of writeToken.state.
const (
	tokenFree uint32 = iota
	tokenHeld
	tokenWanted // held, and there is work that the holder may not have seen
)

// Values of writeToken.turn.
const (
	turnGather uint32 = iota // the writer goroutine yields first, so that runnable callers can add to the write
	turnStream               // the writer goroutine's last write was large, so it continues without yielding
	turnInline               // a caller makes one write in its own goroutine
	turnSpent                // that caller has made its write, and leaves any backlog to the writer goroutine
)

// largeWrite is the size at which the cost of a system call no longer matters.
const largeWrite = 512 << 10

// acquire reports whether the caller now holds the token, and so has to start a write. If not, the current holder will see the new work.
func (t *writeToken) acquire(inline bool) bool {
	if t.state.Swap(tokenWanted) != tokenFree {
		return false
	}
	if inline {
		t.turn.Store(turnInline)
	} else {
		t.turn.Store(turnGather)
	}
	return true
}

// wrote sets the turn that follows a write of size bytes.
func (t *writeToken) wrote(turn uint32, size int) {
	switch {
	case turn == turnInline || turn == turnSpent:
		t.turn.Store(turnSpent)
	case size >= largeWrite:
		t.turn.Store(turnStream)
	default:
		t.turn.Store(turnGather)
	}
}

// writeQueue holds the operations that the transport actor has passed on since the last write was prepared. It has its own lock so that
// the actor need not take the endpoint's; no other lock is taken while it is held.
type writeQueue struct {
	mu      sync.Mutex
	entries []queuedOp
}

type queuedOp struct {
	op     *session.Op
	cancel bool
}

func (q *writeQueue) push(entry queuedOp) {
	q.mu.Lock()
	q.entries = append(q.entries, entry)
	q.mu.Unlock()
}

// drain empties the queue into the generation. Called with the endpoint's lock held.
func (q *writeQueue) drain(now time.Duration, s *session.Session, g *session.Generation) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, entry := range q.entries {
		if entry.cancel {
			s.Withdraw(now, g, entry.op)
		} else {
			s.Accept(now, g, entry.op)
		}
	}
	clear(q.entries)
	q.entries = q.entries[:0]
}

var _ rail.SessionLink = (*link)(nil)

// Enqueue implements rail.SessionLink.
func (l *link) Enqueue(op any, inline bool) bool {
	l.queue.push(queuedOp{op: op.(*session.Op)})
	return l.token.acquire(inline)
}

// EnqueueCancel implements rail.SessionLink.
func (l *link) EnqueueCancel(op any) bool {
	l.queue.push(queuedOp{op: op.(*session.Op), cancel: true})
	return l.token.acquire(false)
}

// wake starts a write, unless one is already due. With inline, the write happens in the calling goroutine.
func (l *link) wake(inline bool) {
	inline = inline && l.token.running.Load()
	switch {
	case !l.token.acquire(inline):
	case inline:
		l.conn.WriteNow()
	default:
		l.conn.Kick()
	}
}

// planResult is the outcome of one attempt to get the next write from the session.
type planResult uint8

const (
	planEmpty planResult = iota
	planReady
	planGoodbye    // the goodbye after a panic, which the session has no part in
	planDispatched // operations have just been sent to the transport; the next attempt includes them
	planForWriter  // there is a backlog, and this is not the writer goroutine
)

// Fill implements rail.Link. It is called by the token's holder, and releases the token when there is nothing left to write.
func (l *link) Fill(out *rma.Gather) bool {
	t := &l.token
	if !t.running.Load() {
		t.running.Store(true)
	}
	turn := t.turn.Load()
	if turn == turnGather {
		runtime.Gosched()
	}
	for first := true; l.g != nil; first = false {
		t.state.Store(tokenHeld)
		switch result := l.plan(out, turn, first); result {
		case planDispatched:
		case planEmpty:
			if t.state.CompareAndSwap(tokenHeld, tokenFree) {
				return false
			}
		case planForWriter:
			t.turn.Store(turnGather)
			l.conn.Kick()
			return false
		case planReady, planGoodbye:
			if out.Seal(); (result == planGoodbye || l.g.Capture()) && out.Probe() {
				t.wrote(turn, out.Size())
				return true
			}
			l.discard(out)
		}
	}
	return false
}

// plan is the part of Fill that holds the endpoint's lock. It lists the buffers for the next write in out.
func (l *link) plan(out *rma.Gather, turn uint32, first bool) planResult {
	e := l.e
	e.mu.Lock()
	defer e.release()
	if e.life.panicked() {
		if l.goodbye.fill(l, out) {
			return planGoodbye
		}
		return planEmpty
	}
	if l.g.Dispatch() && first {
		return planDispatched
	}
	now := e.m.now()
	l.queue.drain(now, e.s, l.g)
	switch {
	case turn == turnSpent && l.g.Backlogged():
		return planForWriter
	case l.g.Fill(now, out):
		return planReady
	default:
		return planEmpty
	}
}

// discard drops a prepared write that refers to unreadable memory. The session fails that operation, and leaves it out of the next write.
func (l *link) discard(out *rma.Gather) {
	if _, err := l.wrote(out, 0); err != nil {
		l.e.locked(func(now time.Duration) {
			if !l.e.life.panicked() {
				l.e.s.Lost(now, l.g, err)
			}
		})
	}
}
