package endpoint

import (
	"encoding/binary"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/feature"
)

// shares divides the peer's window among target actors. An actor may have as many bytes in flight as remain free beside it: half of the
// window alone, a third each for two. So slow actors leave credit for the others.
//
// The sender learns what an actor has processed from credit marks. After each 1/256 of the window it sends a mark to that actor, and the
// peer returns the mark once everything before it is processed. Neither end keeps anything for an actor with nothing outstanding.
// A peer without feature.TargetCredit reports running totals instead, for interned names only.
//
// Owner: Endpoint.mu.
type shares struct {
	// out counts, by target, the bytes of marks that have not returned and of notifications that have no mark yet.
	out map[string]uint64
	// notified is the notifications' part of out. The session's own credit does not include it.
	notified uint64
	// landed counts, by target, the notifications whose puts have ended and that have no mark yet.
	landed      map[string]uint64
	landedTotal uint64
	totals      map[string]*share
	full        uint64 // sends that found no credit
}

// share holds one target's running totals for a peer without credit marks.
//
// Invariant: processed <= sent.
type share struct{ sent, processed uint64 }

// Returned marks and totals travel as system messages to a name that no actor can have.
const (
	toldTarget = "railyard-$told"
	toldType   = "railyard.Told"
)

// MarkType is the type of a credit mark: a system message that the host passes to [Endpoint.ReturnMark] once its target has processed
// all earlier messages. See Config.Marks.
const MarkType = "railyard.Mark"

// A target may always have 1/dustPart of the window in flight. Progress is reported in steps of half of that, so an unreported remainder
// never blocks a sender.
const (
	dustPart = 128
	tellPart = 2 * dustPart
)

// TellEvery is the step, in bytes, in which a host reports a target's progress with Processed.
func (e *Endpoint) TellEvery() uint64 { return e.m.cfg.Session.Window / tellPart }

// free returns the unused part of the peer's window. Called with the lock held.
func (e *Endpoint) free() uint64 {
	free := e.s.Free()
	return free - min(free, e.shares.notified)
}

// inFlight returns how many bytes a target has not processed, as far as is known. Called with the lock held.
func (e *Endpoint) inFlight(target *Ref) uint64 {
	if e.s.Has(feature.TargetCredit) {
		return target.unmarked + e.shares.out[target.S]
	}
	if sh := e.shares.totals[target.S]; sh != nil {
		return sh.sent - sh.processed
	}
	return 0
}

// charge adds a message that the session has taken to its target's share. Called with the lock held.
func (e *Endpoint) charge(now time.Duration, target *Ref, cost uint64) {
	switch {
	case e.s.Has(feature.TargetCredit):
		if target.once {
			return
		}
		if target.unmarked += cost; target.unmarked >= e.s.PeerWindow()/tellPart {
			addTo(&e.shares.out, target.S, target.unmarked)
			e.sendMark(now, target.name, target.unmarked, 0)
			target.unmarked = 0
		}
	case e.m.cfg.Shares && target.name.Interned():
		sh := e.shares.totals[target.S]
		if sh == nil {
			if sh = new(share); e.shares.totals == nil {
				e.shares.totals = make(map[string]*share)
			}
			e.shares.totals[target.S] = sh
		}
		sh.sent += cost
	}
}

func addTo(counts *map[string]uint64, target string, n uint64) {
	if *counts == nil {
		*counts = make(map[string]uint64)
	}
	(*counts)[target] += n
}

// sendMark sends a mark that stands for size bytes, of which notified are notifications'. Called with the lock held.
func (e *Endpoint) sendMark(now time.Duration, target *session.Name, size, notified uint64) {
	b := append(binary.AppendUvarint(binary.AppendUvarint(nil, size), notified), target.S...)
	// This fails only if the session is ending, and then no sender waits for the mark.
	_ = e.s.Send(now, &session.Message{Target: target, Type: e.s.Intern(MarkType), System: true, Payload: b})
}

// ReturnMark sends the payload of a credit mark back to the peer.
func (e *Endpoint) ReturnMark(payload []byte) { e.tellProgress(payload) }

// Processed tells a peer that sends no credit marks how many bytes of its messages target has processed since the session began.
func (e *Endpoint) Processed(target string, total uint64) {
	marks := true
	e.look(func() { marks = e.s.Has(feature.TargetCredit) })
	if !marks {
		e.tellProgress(append(binary.AppendUvarint(nil, total), target...))
	}
}

func (e *Endpoint) tellProgress(b []byte) {
	e.locked(func(now time.Duration) {
		// As in sendMark, a failure concerns no one.
		_ = e.s.Send(now, &session.Message{Target: e.s.Intern(toldTarget), Type: e.s.Intern(toldType), System: true, Payload: b})
	})
}

// told applies a returned mark or a total. A claim of more than was sent counts as everything.
func (e *Endpoint) told(b []byte) {
	size, n := binary.Uvarint(b)
	if n <= 0 {
		return
	}
	e.locked(func(now time.Duration) {
		sh, target := &e.shares, string(b[n:])
		if total := sh.totals[target]; total != nil {
			total.processed = max(total.processed, min(size, total.sent))
		} else if notified, k := binary.Uvarint(b[n:]); k > 0 && e.s.Has(feature.TargetCredit) {
			target = target[k:]
			sh.notified -= min(sh.notified, notified)
			if out := sh.out[target]; out > size {
				sh.out[target] = out - size
			} else {
				delete(sh.out, target)
			}
		}
		e.outbox.progressed(now, target)
		e.serve(now)
	})
}

// Flow is the flow-control state toward one peer.
type Flow struct {
	// Window is the peer's window in bytes. UnderWay is the part that the peer has not yet reported as processed.
	Window, UnderWay uint64
	// Full counts the sends that found the window, or their target's share of it, full. A waiting send may count more than once.
	Full uint64
	// Open is the number of operations that have not completed.
	Open int
}

// Flow returns the flow-control state toward the peer.
func (e *Endpoint) Flow() Flow {
	e.mu.Lock()
	defer e.unlock()
	if e.life.panicked() {
		return Flow{Window: e.crash.kept.flow.Window, Full: e.shares.full} // nothing is under way any more
	}
	w := e.s.PeerWindow()
	return Flow{Window: w, UnderWay: w - min(w, e.free()), Full: e.shares.full, Open: e.s.Operations()}
}
