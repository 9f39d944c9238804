package member

import (
	"context"
	"maps"
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

const (
	maxLinks = 4 * replica.MaxMembers // beyond this, nodes outside the roster are not answered
	linger   = 5 * time.Second        // until a node that is neither in the roster nor connected is no longer dialed
)

// links returns the links by peer. The map is never modified: turns replace it.
func (m *Member) links() map[replica.Name]*link { return *m.linksByName.Load() }

// Peers returns the nodes that this member keeps connections to, sorted.
func (m *Member) Peers() []replica.Name { return slices.Sorted(maps.Keys(m.links())) }

// admits reports whether the process now at n is known to hold the same volume.
func (m *Member) admits(n replica.Name) bool {
	l := m.links()[n]
	if l == nil {
		return false
	}
	e := l.admitted.Load()
	return e != nil && e.Err() == nil && m.forgetting.Load() == 0 && m.ctx.Err() == nil
}

// want makes sure that there is a link to n. Owner: turn.
func (m *Member) want(n replica.Name) {
	if n == m.cfg.Settings.Self {
		return
	}
	l := m.links()[n]
	if l == nil {
		l = newLink(m.cfg.Node, n, m.cfg.Settings.Staging)
		l.ctx, l.end = context.WithCancel(m.ctx)
		next := maps.Clone(m.links())
		next[n] = l
		m.linksByName.Store(&next)
		m.work.Go(func() { m.keepUp(l) })
		m.work.Go(func() { m.follow(l) })
	}
	l.wanted = m.now()
}

// tendLinks makes the links follow the membership. A member that was away may know only former members, so it also dials those of its
// flags while it has no leader. Owner: turn.
func (m *Member) tendLinks() {
	roster, voters := m.cfg.Council.Roster(), m.cfg.Council.Stored()
	names := append(roster.All(), voters.All()...)
	if m.cfg.Council.Leader() == "" {
		names = append(names, m.cfg.Council.Configured().Members...)
	}
	for _, n := range names {
		m.want(n)
	}
	for n, l := range m.links() {
		if l.endpoint == nil && m.now()-l.wanted > linger && l.idle() {
			l.end()
			next := maps.Clone(m.links())
			delete(next, n)
			delete(m.monitor.heard, n)
			m.linksByName.Store(&next)
		}
	}
}
