package endpoint

import (
	"fmt"
	"runtime/debug"
	"slices"

	"go.uber.org/zap"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rma"
)

// This file: the lock's way out, and what becomes of a bug in the session or in what carries out its effects: it costs the epoch, at
// whatever call it shows (rule 10). Who called goes on as if the endpoint had just ended.
//
// Invariant: a session that had a bug is called once more, to be closed, when none of its connections is in use; e.s is then
// another one, which is closed and empty, so that nobody else has to know.

// errBroken is what a call gives in the course of which the session had a bug.
var errBroken = fmt.Errorf("endpoint: closed after an internal panic: %w", rma.ErrEndpointDown)

// keepsake is what the outside may still ask for of a session that had a bug.
type keepsake struct {
	stats session.Stats
	flow  Flow
}

// hasTaken tells whether the message in the course of whose sending the session had its bug was in its books.
func (e *Endpoint) hasTaken() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.crash.taken
}

// wreck is what is left of a session that had a bug.
type wreck struct {
	s        *session.Session
	carriers []*carrier
	// cause ends what was open; why is what the endpoint ends with: the same, unless it was about to end.
	cause, why error
}

// breakDown gives the session up, at the first bug. Called with the lock held, and gives it back.
func (e *Endpoint) breakDown(bug any) {
	stack := debug.Stack()
	first := !e.life.panicked()
	var w *wreck
	if first {
		w = e.giveUp(bug)
	}
	e.mu.Unlock()
	e.log.Error("internal panic; closing the endpoint", zap.Any("panic", bug), zap.Bool("first", first), zap.ByteString("stack", stack))
	if first {
		e.m.track(func() { e.windUp(w) })
	}
}

// giveUp puts an empty session in the place of the one that had a bug. Called with the lock held.
func (e *Endpoint) giveUp(bug any) *wreck {
	w := &wreck{s: e.s}
	w.cause = fmt.Errorf("internal panic in the session with %s (%v): %w", e.address, bug, rma.ErrEndpointDown)
	for _, c := range e.carriers {
		w.carriers = append(w.carriers, c)
	}
	slices.SortFunc(w.carriers, func(a, b *carrier) int { return int(a.rail) - int(b.rail) })
	e.life.unwind(w.cause)
	e.outbox.Stop(w.cause)
	e.attempt("reading the counters of a failed session", func() { e.crash.kept.stats = w.s.Stats() })
	e.attempt("reading the window of a failed session", func() { e.crash.kept.flow.Window = w.s.PeerWindow() })
	e.crash.taken = e.crash.sending != 0 && e.crash.kept.stats.MessagesSent >= e.crash.sending
	fresh, err := session.New(e.m.cfg.Session, e.m.regions)
	if err != nil {
		panic(fmt.Errorf("endpoint: validated session configuration was rejected: %w", err)) // withDefaults has checked them
	}
	fresh.Close(e.m.now(), w.cause)
	e.s = fresh
	w.why = e.over()
	if !e.life.ended() {
		e.m.peers.retire(e.m.now(), e)
	}
	return w
}

// windUp ends what had a bug: the peer is told, the connections are closed, and only then, with nobody at the memory of
// operations any more, whoever waits is told.
func (e *Endpoint) windUp(w *wreck) {
	e.lastWords(w)
	for _, c := range w.carriers {
		e.attempt("aborting a connection", c.conn.Kill)
	}
	for _, c := range w.carriers {
		e.attempt("closing a connection", c.conn.Close)
	}
	e.mu.Lock()
	told, held, whole := e.salvage(w)
	e.mu.Unlock()
	e.settle(told)
	e.mu.Lock()
	left := e.ops.open.take()
	e.life.unwound()
	clear(e.carriers)
	e.mu.Unlock()
	// The session could not complete these: a transport was still using them, or its records are damaged.
	unknown := rma.Unknown(w.cause)
	for _, o := range left {
		e.attempt("completing an operation", func() { o.complete(e, unknown) })
	}
	if !whole {
		e.tellUnknown(unknown)
	}
	e.tellHeld(held, w.cause)
	e.end(w.why)
	e.wakeAll(&e.signals.calm)
	e.rest()
}

// tellUnknown: the session could not even be closed, so that the messages that were under way cannot be given back one by one.
func (e *Endpoint) tellUnknown(cause error) {
	err := fmt.Errorf("undelivered messages to %s were lost without dead letters: %w", e.address, cause)
	e.log.Error("an unknown number of in-flight messages was lost after an internal panic", zap.Error(err))
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: e.address, Cause: err})
}

// lastWords has each connection say goodbye, and waits for the peer to hang up, which it does at once when it hears that.
func (e *Endpoint) lastWords(w *wreck) {
	for _, c := range w.carriers {
		e.attempt("waking a connection", func() { c.wake(false) })
	}
	e.awaitHangUp(func() bool {
		return !slices.ContainsFunc(w.carriers, func(c *carrier) bool { return !c.lost && !c.link.last.failed })
	})
}

// salvage closes the session that had a bug, as far as that works, and gives what it has to tell. Called with the lock held.
// whole: all of that worked.
func (e *Endpoint) salvage(w *wreck) (fx []session.Effect, held map[string]int, whole bool) {
	whole = true
	take := func() { fx = append(fx, w.s.Effects(nil)...) }
	for _, step := range []func(){take, func() { held = w.s.Held() }, func() { w.s.Close(e.m.now(), w.cause) }, take} {
		err := safely(func() error { // it is the same bug, or follows from it
			step()
			return nil
		})
		whole = whole && err == nil
	}
	return fx, held, whole
}

// settle carries out what others wait for, whatever else has become of the session.
func (e *Endpoint) settle(fx []session.Effect) {
	for i := range fx {
		switch f := &fx[i]; f.Kind {
		case session.Completed, session.Undelivered, session.Unmap:
			e.attempt("running a session effect", func() { e.do(f) })
		default: // of connections that are closed
		}
	}
}

// attempt calls f; a panic of it is logged, and goes no further.
func (e *Endpoint) attempt(what string, f func()) {
	err := safely(func() error {
		f()
		return nil
	})
	if err != nil {
		e.log.Error("panic while "+what, zap.Error(err))
	}
}
