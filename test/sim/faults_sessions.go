package main

import (
	"errors"
	"slices"
	"time"

	"railyard/rma"
)

// This file has the faults by which a live node ends one of its sessions in the middle of its work.

// goodbyeWait is how long an endpoint waits for its peer to hang up after a goodbye.
const goodbyeWait = 500 * time.Millisecond

// anyEnd returns an end whose session is in use, or nil.
func (w *World) anyEnd() *End {
	ends := w.ends()
	if len(ends) == 0 {
		return nil
	}
	return ends[w.number(0, len(ends)-1)]
}

// bug ends a session by an internal panic (rule 10). As in the endpoint, the connections stay open for a moment, and a write call in
// progress may pass on its whole plan.
func (w *World) bug() {
	e := w.anyEnd()
	if e == nil || !w.fault(FaultBug) {
		return
	}
	e.node.soon("bug", func() {
		if e.ended {
			return
		}
		e.panicked = true
		e.delayEffects(w.between(0, 20*w.opt.Turn))
		e.close(errBug)
	})
}

// depart has an end say goodbye without waiting for its work, as when a shutdown's deadline passes or the supervision policy gives up.
func (w *World) depart() {
	e := w.anyEnd()
	if e == nil || !e.agreed || !w.fault(FaultDepart) {
		return
	}
	cause, wait := errShutdown, w.between(0, goodbyeWait)
	if w.chance(0.5) {
		cause = errGaveUp
	}
	if w.chance(0.5) { // the peer hangs up, or all rails are silent
		wait = w.between(0, 4*w.opt.MaxDelay)
	}
	e.node.soon("depart", func() {
		if e.ended || e.departing {
			return
		}
		e.note("says goodbye with work in flight: %v", cause)
		e.departing = true
		e.s.SayGoodbye(e.now())
		e.pump()
		e.node.after(wait, "close", func() { e.close(cause) })
	})
}

// refusesWork reports whether err is how a departing end refuses new work.
func (e *End) refusesWork(err error) bool { return e.departing && errors.Is(err, rma.ErrShutdown) }

// faultMessage sometimes reports the payload of a large message as unreadable, upon which the session closes itself.
func (c *carrier) faultMessage() {
	w := c.e.w
	if w.opt.BadMemory == 0 || w.opt.Ending != Peace || w.calm {
		return
	}
	if i := slices.IndexFunc(c.Out.Bufs, c.e.app.startsLargeMessage); i >= 0 && w.chance(w.opt.BadMemory) {
		w.Count.BadMemory++
		c.e.unreadable = true
		c.Out.Unreadable = append(c.Out.Unreadable, i)
	}
}

func (a *App) startsLargeMessage(b []byte) bool { return len(b) > 0 && a.largePayloads[&b[0]] }
