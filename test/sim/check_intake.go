package main

import (
	"errors"
	"time"

	"railyard/endpoint/session"
	"railyard/rma"
)

// intakeCheck follows what an application can still use of its peer's puts while it shuts down.
type intakeCheck struct {
	closing bool // it has begun to refuse puts
	deaf    bool // it takes no more notifications
	// lateFrom is the first of the peer's operations that began after it had refused all puts, or 0.
	lateFrom uint64
}

// refusePuts has an end refuse first the puts that would notify it, and then all, while its peer works on.
func (w *World) refusePuts(leaver *End) {
	s, intake := leaver.s, &leaver.app.intake
	leaver.note("refuses notifications")
	intake.closing = true
	delivered := func() bool { return !s.RefuseNotifications(func(string) bool { return false }) }
	if !delivered() && !w.Run(w.now+calmLimit, delivered) {
		w.violate("%s is still delivering notifications after %s", leaver, calmLimit)
	}
	intake.deaf = true
	w.Run(w.now+w.between(0, 20*time.Millisecond), nil)
	leaver.note("refuses puts")
	s.RefusePuts()
	intake.lateFrom = leaver.peer.app.orders + 1
	w.Run(w.now+w.between(0, 20*time.Millisecond), nil)
}

// stoppedByShutdown reports whether a put has failed, in a live session, because its target is shutting down.
func (k *work) stoppedByShutdown(err error) bool {
	if k.kind != session.Put || k.unknown || !errors.Is(err, rma.ErrEndpointDown) {
		return false
	}
	return k.app.lastCall || k.app.e.peer.app.intake.closing
}

// usableCheck checks that the target could still use a put that has succeeded.
func (k *work) usableCheck() {
	if k.kind != session.Put || k.app.e.peer == nil {
		return
	}
	if late := k.app.e.peer.app.intake.lateFrom; late > 0 && k.order >= late {
		k.app.w.violate("%s succeeded, although its target could no longer use it", k.name())
	}
}

// returnOrderCheck checks that the messages to a target come back in order after a last call, since the next process gets them that way.
func (m *messageCheck) returnOrderCheck(target string, seq uint64) {
	t := m.target(target)
	if m.e.app.lastCall && !m.e.unreadable && seq < t.returned {
		m.e.w.violate("%s: message %d to %s comes back after message %d", m.e, seq, target, t.returned)
	}
	t.returned = seq
}
