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
	// successor is the route that has taken this one's place after an eviction. PIDs keep evicted routes, and need the fast path too.
	successor atomic.Pointer[Route]

	waitlist  waitlist
	index     int           // in Lobby.waitlisted, while there is a waitlist
	resolving bool          // a resolver is running
	node      string        // the node that last answered at the address
	self      bool          // that was this node
	failed    uint64        // the resolver's last failed attempt
	ungreeted uint64        // the last attempt that was refused, or closed without a greeting
	usedAt    time.Duration // when the route was made, or its resolver last started or ended
	evicted   bool
}

// Owner returns the owner that the route was added with.
func (r *Route) Owner() Owner { return r.owner }

// Direct returns the outbox that messages can go to without passing the lobby, or nil if the caller must use [Lobby.Send].
func (r *Route) Direct() *Outbox {
	o := r.linked()
	if o == nil || o.stopped.Load() || o.link.clearAt.Load() != r.lobby.version.Load() {
		return nil
	}
	return o
}

// Outbox returns the outbox that the route leads to, or nil if there is none or it has stopped.
func (r *Route) Outbox() *Outbox {
	if o := r.linked(); o != nil && !o.stopped.Load() {
		return o
	}
	return nil
}

// linked returns the outbox of the route or of its successor, even if it has stopped.
func (r *Route) linked() *Outbox {
	if o := r.to.Load(); o != nil {
		return o
	}
	if next := r.successor.Load(); next != nil {
		return next.to.Load()
	}
	return nil
}

// routeTable caches routes by address. A route is evicted when its session ends or its resolver gives up. The table is also bounded,
// because a route may never get either.
//
// Invariant: byAddress and all hold the same routes, among them every one that has a resolver. An address therefore never has two
// waitlists, which could overtake each other.
type routeTable struct {
	byAddress map[string]*Route
	all       []*Route // in order of insertion
	evictions uint64
}

func (t *routeTable) insert(r *Route) {
	t.byAddress[r.address], t.all = r, append(t.all, r)
	r.evicted = false
	r.successor.Store(nil)
}

// restore returns the route in use for r's address. If r was evicted and has no successor, it is inserted again.
func (t *routeTable) restore(r *Route) *Route {
	if !r.evicted {
		return r
	}
	if successor := t.byAddress[r.address]; successor != nil {
		r.successor.Store(successor)
		return successor
	}
	t.insert(r)
	return r
}

// evict removes up to n of the routes that have neither an outbox nor a resolver, least recently used first.
func (t *routeTable) evict(n int) {
	var idle []*Route
	for _, r := range t.all {
		if r.idle() {
			idle = append(idle, r)
		}
	}
	slices.SortStableFunc(idle, func(a, b *Route) int { return cmp.Compare(a.usedAt, b.usedAt) })
	t.remove(idle[:min(n, len(idle))]...)
}

// idle reports whether the route is in the table, and has neither an outbox nor a resolver.
func (r *Route) idle() bool { return !r.evicted && !r.resolving && r.Outbox() == nil }

// remove evicts those of the routes that are idle.
func (t *routeTable) remove(routes ...*Route) {
	before := t.evictions
	for _, r := range routes {
		if r.idle() {
			r.evicted = true
			r.to.Store(nil)
			delete(t.byAddress, r.address)
			t.evictions++
		}
	}
	if t.evictions != before {
		t.all = slices.DeleteFunc(t.all, func(r *Route) bool { return r.evicted })
	}
}

// Unlink forgets an outbox that has stopped, and evicts the routes that led to it. No route then keeps its session in memory.
func (l *Lobby) Unlink(o *Outbox) {
	var routes []*Route
	for _, r := range l.table.all {
		if r.to.CompareAndSwap(o, nil) {
			routes = append(routes, r)
		}
	}
	l.table.remove(routes...)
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
