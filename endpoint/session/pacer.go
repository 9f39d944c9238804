package session

// Backlogs at which senders are advised to pause. They resume at a quarter and a half of these, so the writer never runs dry meanwhile.
const (
	maxUnwritten   = 1 << 20  // bytes of small messages in one channel
	maxLargeUnsent = 16 << 20 // bytes of unacknowledged large messages
)

// pacer advises senders to pause when they are far ahead of the network. The peer's window is sized for long paths, and a sender that
// always fills it encodes megabytes that drop out of the CPU cache before they are written. This is only advice:
// credit alone refuses messages.
type pacer struct {
	largeBytes uint64 // of large messages that are not done
	paused     bool   // a sender has been advised to pause, and awaits a Room effect
}

func (p *pacer) addLarge(bytes int) { p.largeBytes += uint64(bytes) }

func (p *pacer) removeLarge(bytes int) { p.largeBytes -= min(p.largeBytes, uint64(bytes)) }

// pause reports whether a sender whose channel has so many unwritten bytes should wait.
func (p *pacer) pause(unwritten int) bool {
	ahead := p.largeBytes > maxLargeUnsent || unwritten > maxUnwritten
	p.paused = p.paused || ahead
	return ahead
}

// resume reports whether paused senders should be woken, now that a channel has so many unwritten bytes left.
func (p *pacer) resume(unwritten int) bool {
	if !p.paused || p.largeBytes > maxLargeUnsent/2 || unwritten > maxUnwritten/4 {
		return false
	}
	p.paused = false
	return true
}

// Unacknowledged returns the bytes of the messages that the session keeps because the peer has not acknowledged them.
func (s *Session) Unacknowledged() uint64 {
	sum := s.pacer.largeBytes
	for _, c := range s.channels.list {
		sum += uint64(c.unassigned + c.assigned)
	}
	return sum
}

// Ahead reports whether a caller that has just sent to target should pause. If so, a Room effect follows when the backlog has shrunk.
func (s *Session) Ahead(target *Name) bool {
	unwritten := s.channels.unwrittenFor(target)
	if unwritten > maxUnwritten && s.lanes.home() == nil { // without a working lane, waiting would not help
		unwritten = 0
	}
	return s.pacer.pause(unwritten)
}
