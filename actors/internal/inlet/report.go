package inlet

import (
	"maps"
	"slices"

	"railyard/actors/internal/records"
	"railyard/endpoint"
	"railyard/endpoint/flow/inbound"
	"railyard/snapshot"
)

// Held is what one session has brought and local actors have not processed.
type Held struct {
	// From is nil if the session has ended. Address is its peer's.
	From    *endpoint.Endpoint
	Address string
	// Bytes is the messages' cost in the window, and Memory an estimate of what they take of the heap.
	Bytes, Memory uint64
	Actors        int
	// Window is the session's current window; 0 if it has ended.
	Window uint64
}

// Report is the state of the budget.
type Report struct {
	Sessions []Held
	// Actors has the memory of each actor's unprocessed messages, by id.
	Actors map[string]uint64
	Paused []string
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
	for _, l := range t.holding() {
		for in := range l.bySession() {
			busy[in]++
		}
		l.mu.Lock()
		if memory := l.charged().memory; memory > 0 {
			r.Actors[l.to.id] += memory
		}
		l.mu.Unlock()
	}
	t.WithBudget(func(b *inbound.Budget) {
		t.governor.sample()
		r.Paused, r.Promised, r.Waiting = b.Paused(), b.Promised(), b.Waiting()
		for in, actors := range busy {
			h := Held{Address: *in.address, Bytes: load(&in.held), Memory: in.memoryHeld(), Actors: actors}
			if l := in.link.Load(); l != nil && in.member != nil {
				h.From, h.Window = l.from, in.member.Size()
			}
			r.Sessions = append(r.Sessions, h)
		}
	})
	return r
}

// Backlogs yields each process that has unprocessed messages from other nodes.
func (t *Table) Backlogs(yield func(records.Queue) bool) {
	for _, l := range t.holding() {
		if q := l.backlog(); q.Remote > 0 && !yield(q) {
			return
		}
	}
}

func (l *Inlet) backlog() (b records.Queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return b
	}
	sum, pending := l.charged(), l.pending() // small messages keep their charge until the last of it is processed
	return records.Queue{Actor: l.to.id, Mailbox: l, Arrived: l.taken,
		Messages: pending, Remote: min(sum.count, pending), Bytes: sum.memory}
}

// Senders implements records.Mailbox.
func (l *Inlet) Senders() []snapshot.Sender { return slices.Collect(maps.Values(l.bySession())) }

func (l *Inlet) bySession() map[*inflow]snapshot.Sender {
	l.mu.Lock()
	defer l.mu.Unlock()
	parts, processed := make(map[*inflow]snapshot.Sender), 0
	if l.to != nil && l.lagging == nil { // small messages share a charge, which stays until the last is processed
		processed = max(l.recent.count-l.pending(), 0)
	}
	for _, q := range l.queues() {
		for _, c := range q.all() {
			skip := min(processed, c.count)
			processed, c.count = processed-skip, c.count-skip
			if in := c.account.in; c.count > 0 {
				parts[in] = snapshot.Sender{Peer: *in.address, Messages: parts[in].Messages + c.count, Bytes: parts[in].Bytes + c.memory}
			}
		}
	}
	return parts
}
