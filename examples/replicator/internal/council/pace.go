package council

import "time"

const (
	freeElections = 2   // before the timeout grows
	maxDoublings  = 3   // of the timeout
	stableRounds  = 100 // of upkeep under one leader, after which it is normal again
)

// pace stretches raft's election timeout while elections keep failing. An election takes six transactions in a row, so on a busy disk it
// would never finish within the normal timeout.
type pace struct {
	term      uint64
	elections int // since the last stable leader
	led       int // rounds in a row with a leader
}

// observe takes one round of upkeep, and returns the factor for the timeout.
func (p *pace) observe(term uint64, hasLeader bool) int {
	if term != p.term {
		p.term, p.led = term, 0
		p.elections++
	}
	if p.led++; !hasLeader {
		p.led = 0
	}
	if p.led >= stableRounds {
		p.elections = 0
	}
	return 1 << min(max(p.elections-freeElections, 0), maxDoublings)
}

// keepPace applies the factor to raft.
func (s *seat) keepPace(p *pace) {
	leader, _ := s.raft.LeaderWithID()
	factor, c := p.observe(s.raft.CurrentTerm(), leader != ""), s.raft.ReloadableConfig()
	if timeout := time.Duration(factor) * election; c.ElectionTimeout != timeout {
		c.ElectionTimeout = timeout
		_ = s.raft.ReloadConfig(c) // it only rejects a timeout below the heartbeat's
	}
}
