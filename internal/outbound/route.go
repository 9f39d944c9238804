package outbound

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"
)

// Route is the lobby's record of one address. Direct, Outbox and Owner need no lock.
type Route struct {
	lobby   *Lobby
	owner   Owner
	address string
	grace   time.Duration
	to      atomic.Pointer[Outbox]

	backlog   backlog
	index     int           // in Lobby.backlogged, while there is a backlog
	resolving bool          // a resolver is running
	node      string        // the node that last answered at the address
	self      bool          // that was this node
	failed    uint64        // the resolver's last failed attempt
	usedAt    time.Duration // when the route was made, or its resolver last started or ended
	evicted   bool
}

// Owner returns the owner that the route was added with.
func (r *Route) Owner() Owner { return r.owner }

// Direct returns the outbox that messages can go to without passing the lobby, or nil if the caller must use [Lobby.Send].
func (r *Route) Direct() *Outbox {
	o := r.to.Load()
	if o == nil || o.stopped.Load() || o.link.clearAt.Load() != r.lobby.version.Load() {
		return nil
	}
	return o
}

// Outbox returns the outbox that the route leads to, or nil if there is none or it has stopped.
func (r *Route) Outbox() *Outbox {
	o := r.to.Load()
	if o != nil && o.stopped.Load() {
		r.to.CompareAndSwap(o, nil) // lets the garbage collector have the session
		return nil
	}
	return o
}

// routeTable caches routes by address. It is bounded, because peers can make a node reply to any number of addresses.
//
// Invariant: byAddress and all hold the same routes, among them every one that has a resolver. An address therefore never has two backlogs,
// which could overtake each other.
type routeTable struct {
	byAddress map[string]*Route
	all       []*Route // in order of insertion
	evictions uint64
}

func (t *routeTable) insert(r *Route) {
	t.byAddress[r.address], t.all = r, append(t.all, r)
	r.evicted = false
}

// restore returns the route in use for r's address. If r was evicted and has no successor, it is inserted again.
func (t *routeTable) restore(r *Route) *Route {
	if !r.evicted {
		return r
	}
	if successor := t.byAddress[r.address]; successor != nil {
		return successor
	}
	t.insert(r)
	return r
}

// evict removes up to n of the routes that have neither an outbox nor a resolver, least recently used first.
func (t *routeTable) evict(n int) {
	var idle []*Route
	for _, r := range t.all {
		if !r.resolving && r.Outbox() == nil {
			idle = append(idle, r)
		}
	}
	slices.SortStableFunc(idle, func(a, b *Route) int { return cmp.Compare(a.usedAt, b.usedAt) })
	for _, r := range idle[:min(n, len(idle))] {
		r.evicted = true
		delete(t.byAddress, r.address)
		t.evictions++
	}
	t.all = slices.DeleteFunc(t.all, func(r *Route) bool { return r.evicted })
}

// Find returns the cached route to an address, or nil.
func (l *Lobby) Find(address string) *Route { return l.table.byAddress[address] }

// Add makes a route to the owner's address, which Find has not found. isIP says that the address needs no name lookup.
func (l *Lobby) Add(now time.Duration, owner Owner, isIP bool) *Route {
	if excess := len(l.table.all) + 1 - l.cfg.MaxRoutes; excess > 0 {
		l.table.evict(excess + l.cfg.MaxRoutes/8) // more than necessary, so that the next calls need not scan
	}
	r := &Route{lobby: l, owner: owner, address: owner.Address(), grace: graceForName, usedAt: now}
	if isIP {
		r.grace = graceForIP
	}
	l.table.insert(r)
	return r
}

// Evicted reports whether a route has been removed from the cache. It still works: its next message restores it, or goes to its successor.
func (l *Lobby) Evicted(r *Route) bool { return r.evicted }

// Evictions returns how many routes have been evicted so far.
func (l *Lobby) Evictions() uint64 { return l.table.evictions }

// Routes returns the number of cached routes.
func (l *Lobby) Routes() int { return len(l.table.all) }
