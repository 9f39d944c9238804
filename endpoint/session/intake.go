package session

import (
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// This file is the target's side of puts during a shutdown (rule 9). A node confirms only what its application can still use.

// codeShuttingDown refuses such a put. Every release parses this code, and cancels the put's other chunks before it reports the failure.
// None sends it in a refusal for any other reason.
const codeShuttingDown = wire.CodeCanceled

// errPeerShuttingDown also matches rma.ErrCanceled, since rma.ErrEndpointDown alone says that nothing was written.
var errPeerShuttingDown = cause.New("the peer is shutting down", rma.ErrEndpointDown, rma.ErrCanceled)

// intake says which of the peer's puts are still confirmed. The zero value admits all, and it never reopens.
type intake struct {
	closed bool // no put is
	// notifiable reports whether a target still takes notifications. It is nil while all do.
	notifiable func(target string) bool
}

func (t *intake) close() { t.closed = true }

func (t *intake) limitNotifications(notifiable func(target string) bool) { t.notifiable = notifiable }

// refuses reports whether a put comes too late. Its notification is nil if it has none, or that has yet to arrive.
func (t *intake) refuses(notification *Delivery) bool {
	return t.closed || t.notifiable != nil && notification != nil && !t.notifiable(notification.Target.S)
}

// refuseIfLate refuses the chunk of a put that comes too late, unless it has been refused for another reason.
func (l *landing) refuseIfLate(s *Session) {
	var notification *Delivery
	if l.notify {
		notification = s.notices.pending(l.id)
	}
	if l.code == wire.CodeOK && s.intake.refuses(notification) {
		l.dst = nil
		l.code = codeShuttingDown
	}
}

// refusalError returns the error of a put that its target has refused.
func refusalError(code wire.Code) error {
	if code == codeShuttingDown {
		return errPeerShuttingDown
	}
	return rma.CodeError(code)
}

// RefusePuts refuses every put of the peer that has not fully arrived.
func (s *Session) RefusePuts() { s.intake.close() }

// RefuseNotifications refuses the peer's puts that carry a notification and have not fully arrived, unless except reports true for the
// notification's target. It reports whether an earlier notification has yet to be delivered, and may be repeated.
func (s *Session) RefuseNotifications(except func(target string) bool) (delivering bool) {
	s.intake.limitNotifications(except)
	for g := range s.lanes.generations() {
		if g.inbox.notifies {
			return true
		}
	}
	return false
}
