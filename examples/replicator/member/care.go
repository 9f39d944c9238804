package member

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/replica"
)

// Times of whoever leads the council.
const (
	goneFor   = 700 * time.Millisecond // a primary that says nothing for so long is replaced
	freshFor  = 300 * time.Millisecond // who has said something within that can be the next one
	againIn   = time.Second            // until another one is proposed
	lateAfter = 200 * time.Millisecond // a look that comes so late says that this process itself was stopped
)

// care is what the one that leads the council knows of the others. All members keep it; it counts while they lead.
type care struct {
	heard  map[replica.Name]time.Duration // when a member has last said that it is well
	since  time.Duration                  // it has been looking
	looked time.Duration
	next   time.Duration // no other primary before
}

// lookAfterPrimary asks everybody how they are, and has the council choose another primary where there is none, or one that says
// nothing. What answers is the actor of a member, on the way that data go: not some thread beside it.
func (m *Member) lookAfterPrimary() {
	c, now, self := &m.care, m.now(), m.cfg.Settings.Self
	late := now-c.looked > m.cfg.Settings.Beat+lateAfter
	c.looked = now
	if !m.cfg.Council.Leads() || late {
		c.since = now
	}
	if !m.cfg.Council.Leads() {
		return
	}
	for n := range m.links() {
		m.post(n, kindAsk, nil)
	}
	if !m.disk.dead.Load() {
		c.heard[self] = now
	}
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

// candidate names a member that is in sync and has been heard of, this one if it can be; empty: nobody.
func (m *Member) candidate(r *replica.Roster) replica.Name {
	names := append([]replica.Name{m.cfg.Settings.Self}, r.InSync...)
	at := slices.IndexFunc(names, func(n replica.Name) bool {
		heard, ok := m.care.heard[n]
		return n != r.Primary && r.Has(n) && ok && m.now()-heard < freshFor
	})
	if at < 0 {
		return ""
	}
	return names[at]
}
