package session

// Unsent bytes at which senders are advised to pause. They resume at a quarter and a half of these, so the writer never runs dry meanwhile.
const (
	maxUnwritten   = 1 << 20  // bytes of small messages in one channel
	maxLargeUnsent = 16 << 20 // bytes of unacknowledged large messages, beyond those that fill the paths
)

// pacer advises senders to pause when they are far ahead of the network. The peer's window is sized for long paths, and a sender that
// always fills it encodes megabytes that drop out of the CPU cache before they are written. This is only advice:
// credit alone refuses messages.
type pacer struct {
	largeBytes uint64            // of large messages that have not arrived
	byTarget   map[string]uint64 // the parts of largeBytes, without zeros
	// undecodedBytes are of the large messages that only await their decode ack. They put no sender ahead of the network.
	undecodedBytes uint64
	// A sender has been advised to pause for that kind of message, and awaits a Room effect.
	pausedForLarge, pausedForSmall bool
}

func (p *pacer) addLarge(target *Name, bytes int) {
	if p.byTarget == nil {
		p.byTarget = make(map[string]uint64)
	}
	p.largeBytes += uint64(bytes)
	p.byTarget[target.S] += uint64(bytes)
}

// removeLarge reports whether paused senders should be woken. Here and below, onPaths is the result of Session.largeOnPaths.
func (p *pacer) removeLarge(target *Name, bytes int, onPaths uint64) (resume bool) {
	p.largeBytes -= uint64(bytes)
	p.byTarget[target.S] -= uint64(bytes)
	if p.byTarget[target.S] == 0 {
		delete(p.byTarget, target.S)
	}
	resume = p.pausedForLarge && p.largeBytes <= maxLargeUnsent/2+onPaths
	p.pausedForLarge = p.pausedForLarge && !resume
	return resume
}

func (p *pacer) addUndecoded(bytes int)    { p.undecodedBytes += uint64(bytes) }
func (p *pacer) removeUndecoded(bytes int) { p.undecodedBytes -= uint64(bytes) }

// isHeavy reports whether there are too many large messages, and the target has at least half of an equal share of them.
func (p *pacer) isHeavy(target *Name, onPaths uint64) bool {
	return p.largeBytes > maxLargeUnsent+onPaths && 2*p.byTarget[target.S]*uint64(len(p.byTarget)) >= p.largeBytes
}

// pause reports whether a sender to the target, whose channel has so many unwritten bytes, should wait.
func (p *pacer) pause(target *Name, unwritten int, onPaths uint64) bool {
	switch {
	case p.isHeavy(target, onPaths):
		p.pausedForLarge = true
	case unwritten > maxUnwritten:
		p.pausedForSmall = true
	default:
		return false
	}
	return true
}

// resume reports whether paused senders should be woken, now that a channel has so many unwritten bytes left.
func (p *pacer) resume(unwritten int) bool {
	if !p.pausedForSmall || unwritten > maxUnwritten/4 {
		return false
	}
	p.pausedForSmall = false
	return true
}

// Unacknowledged returns the bytes of the messages that the session keeps because the peer has not acknowledged them.
func (s *Session) Unacknowledged() uint64 {
	sum := s.pacer.largeBytes + s.pacer.undecodedBytes
	for _, c := range s.channels.list {
		sum += uint64(c.unassigned + c.assigned)
	}
	return sum
}

// Ahead reports whether a caller that has just sent to target should pause. If so, a Room effect follows when enough has been sent.
func (s *Session) Ahead(target *Name) bool {
	unwritten := s.channels.unwrittenFor(target)
	if unwritten > maxUnwritten && s.lanes.home() == nil { // without a working lane, waiting would not help
		unwritten = 0
	}
	return s.pacer.pause(target, unwritten, s.largeOnPaths())
}

// largeOnPaths returns the bytes of large messages that it takes to fill the paths. They put no sender ahead of the network.
func (s *Session) largeOnPaths() uint64 {
	if s.pacer.largeBytes <= maxLargeUnsent/2 { // they would not matter, and each small message asks
		return 0
	}
	bytes := 0.0
	for g := range s.lanes.live() {
		if g.takesData() {
			bytes += g.lane.Rate * (2 * g.lane.MinRoundTrip).Seconds()
		}
	}
	return uint64(bytes)
}
