package main

import (
	"slices"
	"time"

	"railyard/internal/feature"
	"railyard/internal/inbound"
	"railyard/internal/outbound"
)

// controlID is the control actor of every node that has one.
const controlID = "control"

// governor runs a node's memory budget; compare actors/internal/flow. A message takes exactly its cost here.
type governor struct {
	n      *node
	limit  uint64
	budget *inbound.Budget
	due    bool
	// held is what the actors have not processed, by the kind of session that it came from.
	held struct{ live, departed, fixed uint64 }
}

func newGovernor(n *node) *governor {
	limit := n.w.profile.memory(n.w)
	budget := inbound.NewBudget(inbound.Config{Limit: limit, Window: n.w.window, Control: []string{controlID}})
	return &governor{n: n, limit: limit, budget: budget}
}

// exchangeWindows stands for the handshake between two new endpoints.
func exchangeWindows(a, b *endpoint) {
	for _, e := range []*endpoint{a, b} {
		e.member = e.n.governor.budget.Join()
		e.s.SetWindowSize(e.n.w.now, e.member.Size())
		e.peer.s.SetPeerWindowSize(e.member.Size())
		e.member.Open(e.s.Has(feature.Budget))
		if !e.member.Fixed() {
			e.alwaysPaused = slices.Clone(e.n.governor.budget.Paused())
		}
		e.n.governor.planSoon()
	}
}

// pool returns the sum that an endpoint's unprocessed messages are part of.
func (g *governor) pool(e *endpoint) *uint64 {
	switch {
	case !e.s.Has(feature.Budget):
		return &g.held.fixed
	case e.ended:
		return &g.held.departed
	}
	return &g.held.live
}

// count adds a difference, which wraps around if it is negative, to what an actor holds of an endpoint's messages.
func (g *governor) count(e *endpoint, a *actor, difference uint64) {
	*g.pool(e) += difference
	e.member.Held += difference
	e.member.Memory += difference
	if a.held += difference; !e.s.Has(feature.Budget) {
		a.fixed += difference
	}
	if int64(difference) > 0 {
		e.member.Arrived++
	}
	g.planSoon()
}

// leave is called when an endpoint has ended.
func (g *governor) leave(e *endpoint) {
	if e.s.Has(feature.Budget) {
		g.held.live -= e.member.Held
		g.held.departed += e.member.Held
	}
	g.budget.Leave(e.member)
	g.planSoon()
}

// receive handles a message about a window, and reports whether it was one.
func (e *endpoint) receive(target string, payload []byte) bool {
	switch target {
	case outbound.NoticeTarget:
		payload = slices.Clone(payload)
		e.n.after(0, func() { e.touch().outbox.HandleNotice(e.n.w.now, payload) })
	case outbound.DemandTarget:
		d, _ := outbound.ParseDemand(payload)
		e.n.governor.budget.Demand(e.member, d)
		e.n.governor.planSoon()
	default:
		return false
	}
	return true
}

func (g *governor) planSoon() {
	if !g.due {
		g.due = true
		g.n.after(g.n.w.between(0, 2*ms), g.plan)
	}
}

func (g *governor) plan() {
	g.due = false
	n, usage := g.n, inbound.Usage{Departed: g.held.departed, Fixed: g.held.fixed}
	for _, e := range n.endpoints {
		if e.member.Fixed() { // the budget counts those itself
			usage.Fixed -= e.member.Held
		}
	}
	for _, a := range n.actors {
		if a.held >= g.budget.HeavyFrom() {
			usage.Actors = append(usage.Actors, inbound.Holder{Name: a.id, Bytes: a.held - a.fixed})
		}
	}
	for _, o := range g.budget.Plan(n.w.now, usage) {
		e := n.endpoints[slices.IndexFunc(n.endpoints, func(e *endpoint) bool { return e.member == o.To })]
		n.w.tracef("%s tells %s %+v", n.name, e.to.name, o.Notice)
		if o.Kind == outbound.Pause {
			n.w.totals.Paused++
		} else if o.Kind == outbound.Resize && o.Size < e.s.WindowSize() {
			n.w.totals.Shrunk++
		}
		e.touch().outbox.Notify(n.w.now, o.Notice)
	}
	for _, e := range n.endpoints {
		e.alwaysPaused = slices.DeleteFunc(e.alwaysPaused, func(id string) bool { return !slices.Contains(g.budget.Paused(), id) })
	}
}

// check runs when a message has arrived. Only the control actor's messages may exceed the budget, by their reserve.
func (g *governor) check(e *endpoint, a *actor) {
	n, held := g.n, g.held.live+g.held.departed
	if slices.Contains(e.alwaysPaused, a.id) {
		n.w.failf("memory", "%s has sent to %s/%s, which has been paused since their session began", e.to.name, n.name, a.id)
	}
	if last := n.actors[len(n.actors)-1]; last.id == controlID {
		held -= min(held, last.held)
	}
	if held > g.limit {
		n.w.failf("memory", "the actors of %s hold %d bytes of a budget of %d", n.name, held, g.limit)
	}
	if n.w.profile.name == "jobs" && a.held > g.limit/2 {
		n.w.failf("memory", "%s/%s holds %d bytes of a budget of %d", n.name, a.id, a.held, g.limit)
	}
}

func ampleMemory(w *world) uint64 { return 32 * w.window }

func tightMemory(w *world) uint64 { return pick(w, w.window, 2*w.window) }

// sink returns the host that the others send to in the profiles below.
func (w *world) sink() *host { return w.hosts[len(w.hosts)-1] }

// startCurrent starts all nodes with every feature.
func startCurrent(w *world) {
	for _, h := range w.hosts {
		h.legacy, h.fixed = false, false
	}
	startAll(w)
}

// toSink returns a sender that blocks, and that is owed its turn.
func (n *node) toSink(actor, least, most int, gap time.Duration) *sender {
	sink := n.w.sink()
	return &sender{n: n, to: sink, addresses: sink.addresses[:1], firstActor: actor, actors: 1, kinds: []sendKind{block},
		least: least, most: most, gap: gap, limit: promptly, owed: true}
}

// populateJobs has short-lived nodes flood a stuck actor, while the first node talks to a healthy one.
func populateJobs(n *node) {
	w := n.w
	const healthy, stuck = 0, 1
	switch {
	case n.host == w.sink():
		n.actors[stuck].stuck = true
	case n.host.index == 0:
		n.toSink(healthy, 8, 8<<10, 50*ms).start()
	default:
		flood := n.toSink(stuck, 1<<10, 8<<10, ms)
		flood.owed, flood.limit = false, 50*ms
		flood.start()
		n.after(w.between(300*ms, 600*ms), func() {
			if !w.calm {
				n.crash()
			}
		})
	}
}

// populateClaims has all nodes send the largest messages to one that has memory for one or two. Some then fall idle with their credit.
func populateClaims(n *node) {
	w := n.w
	for _, a := range n.actors {
		a.pace = w.between(0, 10*ms)
	}
	if n.host == w.sink() {
		return
	}
	largest := int(w.maxMessage())
	large := n.toSink(n.host.index, largest/2, largest, 200*ms)
	if w.oneIn(3) {
		large.send(func() {})
	} else {
		large.start()
	}
	n.toSink(n.host.index+1, 8, 4<<10, 20*ms).start()
}

// populateControl fills the last node's windows through many stuck actors. Its control actor must stay within reach.
func populateControl(n *node) {
	w := n.w
	const crowd = 60
	if n.host == w.sink() {
		for i := len(n.actors); i < crowd; i++ {
			n.actors = append(n.actors, &actor{n: n, id: actorID(i), latest: make(map[*sender]*record)})
		}
		for _, a := range n.actors {
			a.stuck = true
		}
		n.actors = append(n.actors, &actor{n: n, id: controlID, pace: w.between(0, 5*ms), latest: make(map[*sender]*record)})
		return
	}
	flood := n.toSink(0, 1<<10, 24<<10, 5*ms)
	flood.actors, flood.kinds, flood.owed = crowd, []sendKind{try}, false
	flood.start()
	control := n.toSink(0, 8<<10, 12<<10, 100*ms)
	control.control = true
	w.after(700*ms, control.start)
}
