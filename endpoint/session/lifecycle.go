package session

import (
	"time"

	"railyard/wire"
)

// phase is how far our end of a generation is in its life. It only moves forward.
//
//	attached ──► up ──► fenced ──► halted ──► quiet
//
// A generation may be fenced before it is up, and only one whose HCA is slow to stop is ever halted.
type phase uint8

const (
	phaseAttached phase = iota // connected, but an older generation of the lane is being retired: control frames only
	phaseUp                    // takes messages and operations
	phaseFenced                // cut off: no new read or write starts
	phaseHalted                // our count of applied frames is final, but our HCA may still access memory (rule 29)
	phaseQuiet                 // the count is final, and all I/O has ended
)

// lifecycle holds a generation's phase, and the exchange of final counts that ends it (rule 3). The generation is settled once both counts
// are known, and what the peer did not apply has been rerouted.
//
// Invariant: settled implies that our count is final and peer is not nil. peer does not change once it is set.
type lifecycle struct {
	phase    phase
	cause    error // why it was fenced
	settled  bool
	lost     uint64 // bytes in flight when it was fenced
	rerouted uint64 // bytes that the peer turned out not to have applied

	peer        *finalCount   // nil until the peer has sent it
	peerQuiet   bool          // the peer's end is quiet, so its HCA applies no more of our RDMA writes
	peerHasOurs bool          // the peer has confirmed that our end is quiet, and its final count
	resendAt    time.Duration // when our final count is sent again; 0: no need
	interval    time.Duration // since the previous time
}

// finalCount is what the peer had applied of our frames when it stopped reading.
type finalCount struct {
	frames   uint64
	refusals wire.Refusals
	rejected bool // the peer ended the connection because of the frame after these
}

func (l *lifecycle) up() bool           { return l.phase == phaseUp }
func (l *lifecycle) fenced() bool       { return l.phase >= phaseFenced }
func (l *lifecycle) countIsFinal() bool { return l.phase >= phaseHalted }
func (l *lifecycle) quiet() bool        { return l.phase == phaseQuiet }

// activate moves an attached generation up. It reports whether it did.
func (l *lifecycle) activate() bool {
	if l.phase != phaseAttached {
		return false
	}
	l.phase = phaseUp
	return true
}

// fence cuts off a generation that is attached or up.
func (l *lifecycle) fence(cause error, inFlight uint64) {
	l.phase, l.cause, l.lost = phaseFenced, cause, inFlight
}

// halt records that a fenced generation will apply no more frames, although it is not quiet.
func (l *lifecycle) halt() { l.phase = phaseHalted }

// becomeQuiet records that the last I/O of a fenced generation has ended.
func (l *lifecycle) becomeQuiet() { l.phase = phaseQuiet }

// retiredByPeer records a Retired frame. The peer repeats those, so only the first count is kept.
func (l *lifecycle) retiredByPeer(f *wire.Retired) {
	if l.peer == nil {
		l.peer = &finalCount{frames: f.Count, refusals: append(wire.Refusals(nil), f.Refusals...), rejected: f.Rejected}
	}
	l.peerQuiet = l.peerQuiet || !f.Unfenced
	l.peerHasOurs = l.peerHasOurs || f.HaveYours
}

// canSettle reports whether the final counts of both ends are known.
func (l *lifecycle) canSettle() bool { return l.countIsFinal() && l.peer != nil }

// bothQuiet reports whether neither end accesses memory for the generation any more.
func (l *lifecycle) bothQuiet() bool { return l.quiet() && l.peerQuiet }

// settle records that the peer's final count has been processed, and left unapplied bytes to send again.
func (l *lifecycle) settle(unapplied uint64) { l.settled, l.rerouted = true, unapplied }

// finished reports whether each end has the other's final count, so that the generation can be forgotten.
func (l *lifecycle) finished() bool { return l.settled && l.peerHasOurs }

// resendAfter schedules the next repetition of our final count. A Retired frame is lost if its own connection fails.
func (l *lifecycle) resendAfter(now, interval time.Duration) {
	l.resendAt, l.interval = now+interval, interval
}

// resendDue reports whether our final count must be repeated now, and if so schedules the next time. That backs off, because the
// earlier copies may only wait in a queue, which further ones would lengthen.
func (l *lifecycle) resendDue(now time.Duration) bool {
	if l.resendAt == 0 || l.resendAt > now {
		return false
	}
	l.resendAfter(now, min(2*l.interval, maxResendInterval))
	return true
}
