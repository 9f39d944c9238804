package endpoint

import (
	"cmp"
	"maps"
	"slices"

	"railyard/wire"
)

// linkID identifies one connection of a session.
type linkID struct {
	rail       wire.RailID
	generation wire.Generation
}

// linkTable holds an endpoint's links. A link is pending from the end of its handshake until its transport attaches it to the session.
// It is then attached until its generation is quiet, so that a failed session's connections can be closed without asking the session.
//
// Owner: Endpoint.mu. Invariant: no link is both pending and attached.
type linkTable struct {
	pending, attached map[linkID]*link
}

func newLinkTable() linkTable {
	return linkTable{pending: make(map[linkID]*link), attached: make(map[linkID]*link)}
}

func (t *linkTable) addPending(l *link) { t.pending[l.linkID] = l }

// dropPending removes a pending link and returns it, or nil.
func (t *linkTable) dropPending(id linkID) *link {
	l := t.pending[id]
	delete(t.pending, id)
	return l
}

func (t *linkTable) anyPending() bool { return len(t.pending) > 0 }

func (t *linkTable) addAttached(l *link) { t.attached[l.linkID] = l }

func (t *linkTable) removeAttached(l *link) { delete(t.attached, l.linkID) }

func (t *linkTable) removeAllAttached() { clear(t.attached) }

// allAttached returns the attached links in order of their rails.
func (t *linkTable) allAttached() []*link {
	return slices.SortedFunc(maps.Values(t.attached), func(a, b *link) int { return cmp.Compare(a.rail, b.rail) })
}

// markLost records that a connection has ended. If it was still pending, it is never attached.
func (t *linkTable) markLost(id linkID) {
	delete(t.pending, id)
	if l := t.attached[id]; l != nil {
		l.lost = true
	}
}
