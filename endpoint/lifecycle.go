package endpoint

import "railyard/rma"

// phase is how far an endpoint has come towards its end.
//
//	running → draining → parting → ended
//
// Phases may be skipped. A panic in the session leads to unwinding, and from there to parting once the connections are closed. A panic
// after the end leads to endedUnwinding, and back to ended.
type phase uint8

const (
	phaseRunning   phase = iota
	phaseDraining        // the node is shutting down: accepted work continues, but no new operation starts
	phaseParting         // no work is accepted, and the peer is being sent a goodbye
	phaseUnwinding       // connections may still use the memory of a session that panicked, so the endpoint cannot end yet
	phaseEnded
	phaseEndedUnwinding
)

// lifecycle is an endpoint's shutdown state. Only its methods change it.
//
// Owner: Endpoint.mu. Invariant: cause is set from phaseParting on, and is final from phaseEnded on.
type lifecycle struct {
	phase phase
	cause error
	bug   error // the session's first panic; Endpoint.s is then a closed stand-in
	// abandoned is set once a shutdown has given up on the open work.
	abandoned bool
}

func (l *lifecycle) draining() bool { return l.phase == phaseDraining }
func (l *lifecycle) ended() bool    { return l.phase >= phaseEnded }
func (l *lifecycle) panicked() bool { return l.bug != nil }

func (l *lifecycle) unwinding() bool {
	return l.phase == phaseUnwinding || l.phase == phaseEndedUnwinding
}

// refusal returns why no new operation may start, or nil.
func (l *lifecycle) refusal() error {
	if l.draining() {
		return rma.ErrShutdown
	}
	return l.cause
}

// drain stops new operations from starting.
func (l *lifecycle) drain() { l.phase = max(l.phase, phaseDraining) }

func (l *lifecycle) abandon() { l.abandoned = true }

// part records that the endpoint is about to end, and reports whether cause is the first reason for that.
func (l *lifecycle) part(cause error) bool {
	if l.phase >= phaseParting {
		return false
	}
	l.phase, l.cause = phaseParting, cause
	return true
}

// mayEnd reports whether end may be called: the endpoint has not ended, and no cleanup after a panic is in progress.
func (l *lifecycle) mayEnd() bool { return l.phase <= phaseParting }

func (l *lifecycle) end(cause error) { l.phase, l.cause = phaseEnded, cause }

// unwind records a panic in the session.
func (l *lifecycle) unwind(bug error) {
	l.part(bug)
	l.bug = bug
	if l.ended() {
		l.phase = phaseEndedUnwinding
	} else {
		l.phase = phaseUnwinding
	}
}

// unwound records that no connection uses the memory of the session that panicked any more.
func (l *lifecycle) unwound() {
	if l.ended() {
		l.phase = phaseEnded
	} else {
		l.phase = phaseParting
	}
}
