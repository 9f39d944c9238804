package endpoint

import "railyard/rma"

// phase is how far an endpoint has come towards its end.
//
//	running → draining → parting → ended
//
// Phases may be skipped. A panic in the session leads to unwinding and from there to parting; after the end, to endedUnwinding and back.
type phase uint8

const (
	phaseRunning   phase = iota
	phaseDraining        // the node shuts down: accepted work goes on, and no new operation starts
	phaseParting         // nothing is accepted; the peer is being told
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

func (l *lifecycle) drain() { l.phase = max(l.phase, phaseDraining) }

// part reports whether cause is the first reason to end.
func (l *lifecycle) part(cause error) bool {
	if l.phase >= phaseParting {
		return false
	}
	l.phase, l.cause = phaseParting, cause
	return true
}

func (l *lifecycle) mayEnd() bool { return l.phase <= phaseParting }

func (l *lifecycle) end(cause error) { l.phase, l.cause = phaseEnded, cause }

func (l *lifecycle) unwind(bug error) {
	l.part(bug)
	if l.bug = bug; l.ended() {
		l.phase = phaseEndedUnwinding
	} else {
		l.phase = phaseUnwinding
	}
}

func (l *lifecycle) unwound() {
	if l.ended() {
		l.phase = phaseEnded
	} else {
		l.phase = phaseParting
	}
}
