package endpoint

import (
	"fmt"
	"runtime/debug"
	"slices"

	"go.uber.org/zap"

	"railyard/endpoint/session"
	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// This part contains a panic in the session, or in the code that carries out its effects. Such a bug ends that endpoint but not the node
// (rule 10), and the call that hit it behaves as if the endpoint had just ended.
//
// The failed session is replaced at once by an empty, closed one, so other code needs no special case. A background goroutine then says
// goodbye and closes the connections. Only after that, when no transport can touch an operation's memory any more, does it close the
// failed session and complete the operations.

// errBroken is the result of a call during which the session panicked.
var errBroken = cause.Reword(rma.ErrEndpointDown, "closed after an internal panic")

// crashRecord preserves what callers may still ask about a session after it has panicked.
//
// Owner: Endpoint.mu.
type crashRecord struct {
	stats  session.Stats
	window uint64 // the peer's
	// sending is the number that the message being sent will have in the session's count, or 0 outside a send.
	sending uint64
	// taken is set if the panic interrupted a send after the session had counted the message. The session then reports that message as
	// undelivered, so the send must not fail as well.
	taken bool
}

// beginSend and endSend bracket a call that passes a message to the session.
func (c *crashRecord) beginSend(s *session.Session) { c.sending = s.Sent() + 1 }
func (c *crashRecord) endSend()                     { c.sending = 0 }

// saveStats and saveWindow read from the failed session, so either may panic again.
func (c *crashRecord) saveStats(s *session.Session) {
	c.stats = s.Stats()
	c.taken = c.sending != 0 && c.stats.MessagesSent >= c.sending
}

func (c *crashRecord) saveWindow(s *session.Session) { c.window = s.PeerWindow() }

// hasTaken reports whether the session took the message whose send made it panic.
func (e *Endpoint) hasTaken() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.crash.taken
}

// failedSession is a session that has panicked, with the connections that were attached to it.
type failedSession struct {
	s     *session.Session
	links []*link
	// cause is the error for its open work. endCause is the endpoint's, which differs if that was already ending for another reason.
	cause, endCause error
}

// handlePanic handles a recovered panic, and starts the cleanup if it is the first. It is called with the lock held, and releases it.
func (e *Endpoint) handlePanic(bug any) {
	stack := debug.Stack()
	first := !e.life.panicked()
	var failed *failedSession
	if first {
		failed = e.replaceSession(bug)
	}
	e.mu.Unlock()
	e.log.Error("internal panic; closing the endpoint", zap.Any("panic", bug), zap.Bool("first", first), zap.ByteString("stack", stack))
	if first {
		e.m.track(func() { e.cleanUpAfterPanic(failed) })
	}
}

// replaceSession replaces the failed session with an empty, closed one. It is called with the lock held.
func (e *Endpoint) replaceSession(bug any) *failedSession {
	failed := &failedSession{s: e.s, links: e.links.allAttached()}
	failed.cause = cause.Reword(rma.ErrEndpointDown, "internal panic in the session (%v)", bug)
	e.life.unwind(failed.cause)
	e.outbox.Stop(failed.cause)
	e.attempt("reading the counters of a failed session", func() { e.crash.saveStats(failed.s) })
	e.attempt("reading the window of a failed session", func() { e.crash.saveWindow(failed.s) })
	fresh, err := session.New(e.m.cfg.Session, e.m.regions)
	if err != nil {
		panic(fmt.Errorf("validated session configuration was rejected: %w", err)) // Start has validated it
	}
	fresh.Close(e.m.now(), failed.cause)
	e.s = fresh
	failed.endCause = e.endCause()
	if !e.life.ended() {
		e.m.peers.retire(e.m.now(), e)
	}
	return failed
}

// cleanUpAfterPanic says goodbye, closes the connections, and completes the failed session's work. The order matters: a completion lets the
// application reuse its memory, which an open connection could still access.
func (e *Endpoint) cleanUpAfterPanic(failed *failedSession) {
	e.sayGoodbyeAfterPanic(failed)
	for _, l := range failed.links {
		e.attempt("aborting a connection", l.conn.Kill)
	}
	for _, l := range failed.links {
		e.attempt("closing a connection", l.conn.Close)
	}
	e.mu.Lock()
	effects, held, complete := e.salvage(failed)
	e.mu.Unlock()
	e.carryOutAwaited(effects)
	e.mu.Lock()
	left := e.ops.takeOpen()
	e.life.unwound()
	e.links.removeAllAttached()
	e.mu.Unlock()
	// The session could not complete these: a transport was still using them, or its records are damaged.
	unknown := rma.Unknown(failed.cause)
	for _, o := range left {
		e.attempt("completing an operation", func() { o.complete(unknown) })
	}
	if !complete {
		e.reportUnlistedLoss(unknown)
	}
	e.reportHeld(held, failed.cause)
	e.end(failed.endCause)
	e.signalQuiet()
	e.unregisterIfQuiet()
}

// reportUnlistedLoss reports that messages may have been lost. It is for a session that is too damaged to list them one by one.
func (e *Endpoint) reportUnlistedLoss(cause error) {
	err := fmt.Errorf("undelivered messages to %s were lost without dead letters: %w", e.address, cause)
	e.log.Error("an unknown number of in-flight messages was lost after an internal panic", zap.Error(err))
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: e.address, Cause: err})
}

// sayGoodbyeAfterPanic wakes each connection's writer, which then sends a goodbye (see panic.go), and waits for the peer to hang
// up.
func (e *Endpoint) sayGoodbyeAfterPanic(failed *failedSession) {
	for _, l := range failed.links {
		e.attempt("waking a connection", func() { l.wake(false) })
	}
	e.awaitHangUp(func() bool {
		return !slices.ContainsFunc(failed.links, func(l *link) bool { return !l.lost && !l.goodbye.failed })
	})
}

// salvage closes the failed session as far as that works, and returns its remaining effects and its counts of held messages. complete
// reports whether every step succeeded. It is called with the lock held.
func (e *Endpoint) salvage(failed *failedSession) (fx []session.Effect, held map[string]int, complete bool) {
	complete = true
	take := func() { fx = append(fx, failed.s.Effects(nil)...) }
	for _, step := range []func(){take, func() { held = failed.s.Held() }, func() { failed.s.Close(e.m.now(), failed.cause) }, take} {
		err := safely(func() error { // a further panic follows from the first, and is not logged
			step()
			return nil
		})
		complete = complete && err == nil
	}
	return fx, held, complete
}

// carryOutAwaited carries out those effects of a failed session that callers are waiting for, each protected from a further panic.
func (e *Endpoint) carryOutAwaited(fx []session.Effect) {
	for i := range fx {
		switch f := &fx[i]; f.Kind {
		case session.Completed, session.Undelivered, session.Unmap:
			e.attempt("running a session effect", func() { e.carryOutEffect(f) })
		default: // the others concern connections, which are being closed
		}
	}
}

// attempt calls f, and logs a panic in it instead of passing it on. what describes f for the log.
func (e *Endpoint) attempt(what string, f func()) {
	err := safely(func() error {
		f()
		return nil
	})
	if err != nil {
		e.log.Error("panic while "+what, zap.Error(err))
	}
}

// panicGoodbye writes a connection's goodbye when its session has panicked and cannot do so itself. A goodbye must begin at a frame
// boundary, so the rest of any partly written frame goes first.
//
// Owner: Endpoint.mu. Invariant: left may point into the memory of operations, which stay open until the connection is closed (see
// cleanUpAfterPanic).
type panicGoodbye struct {
	left []leftover
	// said is set once the goodbye has been handed to the connection. failed is set if the rest of the frame is unknown, so that no
	// goodbye can be sent.
	said, failed bool
}

// leftover is a buffer that has not been written. region is the region that contains it, or nil for the memory of an operation or of the
// session.
type leftover struct {
	b      []byte
	region *rma.Region
}

// keepUnwritten records what remains of a write of which n bytes went out. It stops at the first RDMA write that was not posted, because
// the frame there would announce bytes that never arrive.
func (f *panicGoodbye) keepUnwritten(out *rma.Gather, n int) {
	f.left = f.left[:0]
	end := out.Size()
	if i := slices.IndexFunc(out.Places, func(p rma.Place) bool { return p.At >= n }); i >= 0 {
		end = out.Places[i].At
	}
	pins, at := out.Pins, 0
	for i, b := range out.Bufs {
		p := leftover{}
		if len(pins) > 0 && pins[0].Index == i {
			if !pins[0].Padded {
				p.region = pins[0].Region
			}
			pins = pins[1:]
		}
		if from, to := max(n-at, 0), min(end-at, len(b)); from < to {
			p.b = b[from:to]
			f.left = append(f.left, p)
		}
		at += len(b)
	}
}

// fill fills out with the unwritten bytes, followed by the goodbye. It returns false if there is nothing more to write.
func (f *panicGoodbye) fill(l *link, out *rma.Gather) bool {
	out.Reset()
	if l.midFrame && len(f.left) == 0 && !f.said { // the write was cut short before the panic, so only the session has the rest
		err := safely(func() error {
			l.g.Rest(func(b []byte, region *rma.Region) { f.left = append(f.left, leftover{b, region}) })
			return nil
		})
		f.failed = err != nil || len(f.left) == 0
	}
	if f.failed {
		return false
	}
	for _, p := range f.left {
		if p.region != nil {
			out.AddPinned(p.b, p.region)
		} else {
			out.Add(p.b)
		}
	}
	f.left = nil
	if !f.said {
		f.said = true
		bye := (&wire.Goodbye{}).Append(nil)
		if l.checksums {
			bye = wire.InsertSums(bye, 0)
		}
		out.Add(bye)
	}
	return out.Size() > 0
}
