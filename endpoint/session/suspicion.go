package session

import "time"

// Revived reports whether a suspect connection has worked in both directions since a moment at which it had the given vitals. If so,
// a candidate must not replace it (rule 6). Hearing the peer is not enough: after an outage TCP may resume one direction at once and
// leave the other in retransmission backoff for as long again.
func (g *Generation) Revived(since time.Duration, then Vitals) bool {
	now := g.Vitals()
	return !g.Fenced() && now.Heard > since && (!g.Suspect() || now.Answered > then.Answered || now.AckedBytes > then.AckedBytes)
}
