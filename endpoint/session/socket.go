package session

import "time"

// socketState is what the owner has last reported of a connection. The session makes no system calls itself.
type socketState struct {
	at     time.Duration
	works  bool // the peer's host accepts our bytes, whatever its process does; a stalled proxy accepts them too
	unread bool // received bytes wait for our reader
}

// SocketWanted returns a generation about which a Tick at now would decide without a fresh ReportSocket, or nil. An owner that never
// reports loses the excuses of rule 6, and answers more Recalls.
//
// Plumbing: applications do not need it.
func (s *Session) SocketWanted(now time.Duration) *Generation {
	for g := range s.lanes.live() {
		for _, due := range [...]time.Duration{g.suspicion.graceEnd, g.peerRecall.answerAt} {
			if g.socket.at < due && due <= now {
				return g
			}
		}
	}
	return nil
}

// ReportSocket records whether the peer's host accepted the connection's bytes at the given time, and whether received bytes were
// waiting to be read.
//
// Plumbing: applications do not need it.
func (g *Generation) ReportSocket(at time.Duration, works, unread bool) {
	g.socket.set(at, works, unread)
}

func (s *socketState) set(at time.Duration, works, unread bool) { *s = socketState{at, works, unread} }
