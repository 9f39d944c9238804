package member

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
)

// Timing of the Raft leader's checks.
const (
	goneFor   = 700 * time.Millisecond // a primary that is silent for this long is replaced
	freshFor  = 300 * time.Millisecond // a candidate must have answered within this time
	againIn   = time.Second            // between two proposals
	lateAfter = 200 * time.Millisecond // a check that is this late shows that this process itself was stopped
)

// monitor is what the Raft leader knows of the other members.
type monitor struct {
	heard   map[replica.Name]time.Duration // when a member last answered that it is well
	since   time.Duration                  // start of the uninterrupted checks
	checked time.Duration
	next    time.Duration // no proposal before
}

// monitorPrimary has the Raft leader poll all members, and propose a new primary if there is none or it is silent. The answer comes from
// the actor that also handles the data. A member that has stepped aside because of its disk does not answer.
func (m *Member) monitorPrimary() {
	c, now, self := &m.monitor, m.now(), m.cfg.Settings.Self
	late := now-c.checked > m.cfg.Settings.Beat+lateAfter
	c.checked = now
	leads := m.cfg.Council.Leads() && !m.health.aside
	if !leads || late {
		c.since = now
	}
	if !leads {
		return
	}
	for n := range m.links() {
		m.post(n, kindAsk, nil)
	}
	c.heard[self] = now
	r := m.cfg.Council.Roster()
	silent := now - max(c.heard[r.Primary], c.since)
	if r.Primary != "" && silent < goneFor || now-c.since < freshFor || now < c.next {
		return
	}
	next := m.candidate(&r)
	if next == "" {
		return
	}
	c.next = now + againIn
	m.cfg.Log.Info("proposing a new primary", zap.String("before", string(r.Primary)), zap.String("next", string(next)),
		zap.Duration("silent", silent))
	m.propose(replica.Command{Epoch: r.Epoch, Primary: next})
}

// candidate returns an in-sync member that has answered lately, or "". It prefers one with a healthy disk, and then this one.
func (m *Member) candidate(r *replica.Roster) replica.Name {
	self, healthy := m.cfg.Settings.Self, m.healthyPeers()
	order := slices.Concat([]replica.Name{self}, healthy, r.InSync)
	if m.health.fault != "" {
		order = slices.Concat(healthy, r.InSync)
	}
	for _, n := range order {
		if heard, ok := m.monitor.heard[n]; n != r.Primary && r.Has(n) && ok && m.now()-heard < freshFor {
			return n
		}
	}
	return ""
}
