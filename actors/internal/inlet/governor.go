package inlet

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint"
	"railyard/endpoint/flow/inbound"
	"railyard/wire"
)

// replanEvery is how often the budget is planned while a peer waits for memory, if nothing else happens.
const replanEvery = 100 * time.Millisecond

// A plan visits every peer, and every peer that connects asks for one. So the next waits for planRest times as long as it has taken. That
// time may include a pause of the process, hence the bound for each peer.
const (
	planRest    = 20
	maxPeerRest = 250 * time.Microsecond
)

// governor gives the node's inbound.Budget its lock, its inputs and the sessions that its notices go to.
//
// planning is taken before any other lock, and mu after all others.
type governor struct {
	began time.Time
	// departed is the memory of unprocessed messages from ended sessions.
	departed atomic.Int64
	logs     atomic.Int64 // see Hold
	decoding decoding

	short atomic.Bool // see inbound.Budget.Short
	due   atomic.Bool // a goroutine is about to plan
	// planning is held until a plan's notices are sent, which keeps them in order. It guards timer and restEnd.
	planning sync.Mutex
	timer    *time.Timer
	restEnd  time.Time // no plan begins before it

	mu sync.Mutex
	// Owner of the rest: mu.
	budget  *inbound.Budget
	members map[*inbound.Peer]*inflow
	heavy   []*Inlet // those that have reached heavyFrom
}

// WithBudget calls f with the budget locked. f must not block or take a lock.
func (t *Table) WithBudget(f func(*inbound.Budget)) {
	t.governor.mu.Lock()
	defer t.governor.mu.Unlock()
	f(t.governor.budget)
}

// Join enters a new endpoint in the budget, and returns the window that its handshake offers. Down must follow.
func (t *Table) Join(e *endpoint.Endpoint) (window uint64) {
	in := newInflow(e)
	t.WithBudget(func(b *inbound.Budget) {
		in.member = b.Join()
		t.governor.members[in.member], window = in, in.member.Size()
	})
	t.inflows.Store(e, in)
	return window
}

// Hold counts memory of the topics' logs in the budget. Each MiB more or less causes a plan, as does their end.
func (t *Table) Hold(bytes int64) {
	if now := t.governor.logs.Add(bytes); now>>20 != (now-bytes)>>20 || now == 0 && t.governor.short.Load() {
		t.planSoon()
	}
}

// Logs returns the sum of Hold.
func (t *Table) Logs() uint64 { return load(&t.governor.logs) }

// Up records that an endpoint's handshake has finished.
func (t *Table) Up(e *endpoint.Endpoint) { t.update(e, func(*inbound.Budget, *inbound.Peer) {}) }

// Demand records what a peer has asked for.
func (t *Table) Demand(e *endpoint.Endpoint, d wire.Demand, roundTrip time.Duration) {
	t.update(e, func(b *inbound.Budget, p *inbound.Peer) {
		p.RoundTrip = roundTrip
		b.Demand(p, d)
	})
	if d.More {
		t.rouse() // the sender may be waiting for credit that has only to be collected
	}
}

func (t *Table) update(e *endpoint.Endpoint, change func(*inbound.Budget, *inbound.Peer)) {
	in := t.inflow(e)
	if in.link.Load() == nil || in.member == nil {
		return
	}
	t.WithBudget(func(b *inbound.Budget) {
		in.member.Open()
		change(b, in.member)
	})
	t.planSoon()
}

// Down forgets an endpoint that has ended. Its unprocessed messages stay in the budget.
func (t *Table) Down(e *endpoint.Endpoint) {
	v, ok := t.inflows.LoadAndDelete(e)
	if !ok {
		return
	}
	in, g := v.(*inflow), &t.governor
	t.WithBudget(func(b *inbound.Budget) { // in one step, so that no plan misses the memory
		in.end(&g.departed)
		b.Leave(in.member)
		delete(g.members, in.member)
	})
	t.planSoon()
}

// addHeavy is called with the inlet's lock held.
func (t *Table) addHeavy(l *Inlet) {
	t.WithBudget(func(*inbound.Budget) { t.governor.heavy = append(t.governor.heavy, l) })
}

// heavyActors returns the actors that hold enough to be paused, and takes the others off the list. Called with planning held.
func (t *Table) heavyActors() (actors []inbound.Holder) {
	g := &t.governor
	var list []*Inlet
	t.WithBudget(func(*inbound.Budget) { list, g.heavy = g.heavy, nil })
	list = slices.DeleteFunc(list, func(l *Inlet) bool {
		id, bytes, heavy := l.weigh()
		if !heavy {
			return true
		}
		actors = append(actors, inbound.Holder{Name: id, Bytes: bytes})
		if public := t.node.PublicID(id); public != id {
			actors = append(actors, inbound.Holder{Name: public, Bytes: bytes})
		}
		return false
	})
	t.WithBudget(func(*inbound.Budget) { g.heavy = append(list, g.heavy...) })
	return actors
}

// planSoon has another goroutine plan, because the caller may be a rail's reader.
func (t *Table) planSoon() {
	if t.governor.due.CompareAndSwap(false, true) {
		t.node.Go(t.plan)
	}
}

// plan runs the budget and sends its notices, at once or when the rest after the previous plan has ended.
func (t *Table) plan() {
	g := &t.governor
	g.planning.Lock()
	defer g.planning.Unlock()
	began := time.Now()
	if began.Before(g.restEnd) {
		g.due.Store(true)
		t.planAt(g.restEnd)
		return
	}
	g.due.Store(false)
	usage := inbound.Usage{Actors: t.heavyActors()}
	var orders []inbound.Order
	var links []*link
	var before, paused []string
	var short, waiting, reclaiming bool
	var peers int
	t.noteSilence()
	t.WithBudget(func(b *inbound.Budget) {
		grown := g.decoding.grown.Load() // first, so that nothing is missed
		g.sample()
		peers = len(g.members)
		usage.Departed = load(&g.departed) + load(&g.logs)
		before = b.Paused()
		orders = b.Plan(time.Since(g.began), usage)
		g.decoding.planned(b.Spare(), grown)
		paused, short, waiting, reclaiming = b.Paused(), b.Short(), b.Waiting() > 0, b.Reclaiming()
		for _, o := range orders {
			links = append(links, g.members[o.To].link.Load())
		}
	})
	took := time.Since(began)
	g.restEnd = began.Add(min(planRest*took, time.Duration(peers)*maxPeerRest))
	for i, o := range orders {
		links[i].peer.Notify(o.WindowChange)
	}
	for _, id := range paused {
		if !slices.Contains(before, id) && t.node.LocalID(id) == id { // the others are second names
			t.node.Paused(id)
		}
	}
	g.short.Store(short)
	if short {
		t.rouse()
	}
	if waiting {
		t.node.Reclaim()
	}
	if reclaiming { // memory also comes back without a poll: that of streams, and credit that becomes overdue
		t.planAt(time.Now().Add(replanEvery))
	}
}

// noteSilence tells the budget which of the peers that it watches cannot be heard. That takes their endpoints' locks, so mu is released
// meanwhile.
func (t *Table) noteSilence() {
	links := make(map[*inbound.Peer]*link)
	t.WithBudget(func(b *inbound.Budget) {
		for _, p := range b.Watched() {
			links[p] = t.governor.members[p].link.Load()
		}
	})
	for p, l := range links {
		silent := l.peer.Silent()
		t.WithBudget(func(*inbound.Budget) { p.Silent = silent })
	}
}

// sample tells the budget what each peer holds. Called with mu held.
func (g *governor) sample() {
	for p, in := range g.members {
		p.Held, p.Memory, p.Arrived = load(&in.held), load(&in.memory), in.arrived.Load()
		p.Grown = in.grown.Load()
	}
}

// planAt sets the timer for a plan. Called with planning held.
func (t *Table) planAt(at time.Time) {
	if g := &t.governor; g.timer == nil {
		g.timer = time.AfterFunc(time.Until(at), func() { t.node.Go(t.plan) })
	} else {
		g.timer.Reset(time.Until(at))
	}
}

// load reads a sum that different goroutines add to and take from. A pool can be negative for a moment.
func load(sum *atomic.Int64) uint64 { return uint64(max(sum.Load(), 0)) }
