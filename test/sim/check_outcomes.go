package main

import (
	"bytes"
	"context"
	"errors"

	"railyard/endpoint/session"
	"railyard/rma"
)

// This file checks rule 15 against the result that the application saw. Work that fails with anything but ErrOutcomeUnknown has no
// further effect, however long the peer keeps reading from its sockets and NICs. Work that never reached a transport is not unknown.

// isUnknown reports whether the application has to expect further effects of an operation that completed with err. An application
// that canceled it goes by what rma.Op.Cancel returns.
func (k *work) isUnknown(err error) bool {
	if !k.canceled {
		return errors.Is(err, rma.ErrOutcomeUnknown)
	}
	handle := rma.NewOp(rma.OpConfig{})
	handle.Complete(err)
	return handle.Cancel(context.Background()) != nil
}

// endedBySession reports whether err is the reason for which this end has closed its session.
func (e *End) endedBySession(err error) bool { return e.ended && errors.Is(err, e.cause) }

// noteOpenWrites records the plans of the write calls in progress. Work that is given up now may be unknown on their account, even
// if the transport then accepts none of it.
func (e *End) noteOpenWrites() {
	for _, c := range e.writers {
		c.tap.record(&e.planned, &c.Out, c.Out.Size())
	}
}

// transmissionCheck compares an operation's result with what was seen on the wire.
func (k *work) transmissionCheck() {
	e := k.app.e
	switch {
	case k.kind == session.Flush:
		if e.endedBySession(k.err) && !k.afterEnd {
			k.app.failedFlushes = append(k.app.failedFlushes, k)
		}
	case k.unknown && !e.sent.hasOp(k) && !e.planned.hasOp(k):
		e.w.violate("%s has an unknown outcome, although it never reached a transport", k.name())
	case k.unknown && e.endedBySession(k.err):
		k.app.oldestUnknown = min(k.app.oldestUnknown, k.order)
	case k.kind == session.Get && e.endedBySession(k.err) && e.sent.ops[k.op.ID]:
		e.w.violate("%s was sent and not answered, but its outcome is not unknown: %v", k.name(), k.err)
	}
}

// flushCheck requires that a flush which the session's end failed is unknown exactly if work before it is.
func (a *App) flushCheck() {
	for _, k := range a.failedFlushes {
		switch opBefore := a.oldestUnknown < k.order; {
		case opBefore && !k.unknown:
			a.w.violate("%s is not unknown, although an operation before it is", k.name())
		case k.unknown && !opBefore && a.outbox.oldestUnknown >= k.order:
			a.w.violate("%s is unknown, although nothing before it is", k.name())
		}
	}
}

// watch keeps the slot of a put that ended with its session, and remembers its content, until the peer can write no more.
func (k *work) watch() {
	if s := k.slot; !s.revoked {
		k.snapshot, k.landedBefore = bytes.Clone(s.mem()), !bytes.Equal(s.mem(), s.before())
	}
	k.app.dangling = append(k.app.dangling, k)
	k.app.landed()
}

// lateWriteCheck judges what a watched put has written, once the peer can write no more.
func (k *work) lateWriteCheck() {
	if k.snapshot == nil {
		return
	}
	w, late := k.app.w, !bytes.Equal(k.slot.contents(), k.snapshot)
	switch {
	case late && k.unknown:
		w.Count.LatePuts++
	case late && k.canceled:
		w.violate("%s wrote to its target after Cancel had returned nil", k.name())
	case late:
		w.violate("%s wrote to its target after it had failed with: %v", k.name(), k.err)
	case k.landedBefore && !k.unknown:
		w.violate("%s had written to its target, but failed as if it was never sent: %v", k.name(), k.err)
	}
}

// lossCheck compares the error with which a message comes back with what has become of it so far.
func (m *messageCheck) lossCheck(x *sentMessage, target string, err error) {
	e := m.e
	switch {
	case !errors.Is(err, rma.ErrOutcomeUnknown):
		if m.undeliverable[x.id] = true; x.seq <= m.target(target).delivered {
			e.w.violate("%s: message %d to %s was delivered, and is reported as certainly not: %v", e, x.seq, target, err)
		}
		e.w.Count.UnsentMessages++
		if e.app.lastCall && (e.sent.hasMessage(x) || e.planned.hasMessage(x)) { // it has left, and may yet reach the next process
			m.oldestUnknown = min(m.oldestUnknown, x.after)
		}
	case !e.sent.hasMessage(x) && !e.planned.hasMessage(x):
		e.w.violate("%s: message %d to %s has an unknown outcome, although it never reached a transport", e, x.seq, target)
	default:
		m.oldestUnknown = min(m.oldestUnknown, x.after)
	}
}

// lateDeliveryCheck judges the delivery of a message that may have come back to its sender.
func (m *messageCheck) lateDeliveryCheck(x *sentMessage, target string) {
	if m.undeliverable[x.id] {
		m.e.w.violate("%s: message %d to %s is delivered after it was reported as certainly not", m.e, x.seq, target)
	}
	if m.lost[x.id] {
		m.e.w.Count.LateMessages++
	}
}

// stranding is one way for a session to end while it has data in the network.
type stranding struct {
	cause error
	verbs bool
}

// noteStranded records on which kinds of path a closing end leaves data behind, so that tests can tell that the checks had work.
func (e *End) noteStranded(cause error) {
	for _, l := range e.epoch.lives.lives {
		g := l.gens[e.side]
		if g == nil || g.BytesInFlight() == 0 {
			continue
		}
		if s := carrierOf(g).sock; len(s.out.flight)+len(s.out.arrived) > 0 {
			e.w.stranded[stranding{cause, s.qp != nil}]++
		}
	}
}
