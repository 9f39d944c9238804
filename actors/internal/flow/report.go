package flow

import (
	"railyard/endpoint"
	"railyard/internal/inbound"
)

// Held is what one session has brought and local actors have not processed.
type Held struct {
	// From is nil if the session has ended. Address is its peer's.
	From    *endpoint.Endpoint
	Address string
	// Bytes is the messages' cost in the window, and Memory an estimate of what they take of the heap.
	Bytes, Memory uint64
	Actors        int
	// Window is the session's current window; 0 if it has ended. Fixed means that the budget does not control it.
	Window uint64
	Fixed  bool
}

// Report is the state of the budget.
type Report struct {
	Sessions []Held
	// Actors has the memory of each actor's unprocessed messages, by id.
	Actors map[string]uint64
	Paused []string
	// Awaited is the memory of processed messages for which an Await is open. It is part of Actors, and of no session.
	Awaited uint64
	// Promised is the unused credit for messages.
	Promised uint64
	Waiting  int
}

// Report returns the state of the budget, after collecting what has been processed.
func (t *Table) Report() Report {
	t.poll()
	r := Report{Actors: make(map[string]uint64)}
	busy := make(map[*inflow]int)
	for _, v := range t.inflows.Range {
		busy[v.(*inflow)] = 0
	}
	last := make(map[*inflow]*Inlet)
	for _, l := range t.holding() {
		l.mu.Lock()
		if r.Awaited += l.held; l.held > 0 {
			r.Actors[l.to.id] += l.held
		}
		for _, q := range l.queues() {
			if q.memory > 0 {
				r.Actors[l.to.id] += q.memory
			}
			for _, c := range q.all() {
				if in := c.account.in; last[in] != l {
					last[in] = l
					busy[in]++
				}
			}
		}
		l.mu.Unlock()
	}
	t.WithBudget(func(b *inbound.Budget) {
		t.governor.sample()
		r.Paused, r.Promised, r.Waiting = b.Paused(), b.Promised(), b.Waiting()
		for in, actors := range busy {
			h := Held{Address: in.address, Bytes: load(&in.held), Memory: in.memoryHeld(), Actors: actors}
			if l := in.link.Load(); l != nil && in.member != nil {
				h.From, h.Window, h.Fixed = l.from, in.member.Size(), in.member.Fixed()
			}
			r.Sessions = append(r.Sessions, h)
		}
	})
	return r
}
