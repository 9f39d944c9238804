package inlet

import (
	"slices"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/protoactor"
	"railyard/wire"
)

// queryPause is how long queries are held at least. Each waiting sender asks again at once, so this bounds their rate.
const queryPause = 50 * time.Millisecond

// queries are the empty credit marks by which waiting senders ask whether a process makes progress. They return when it does.
//
// Owner: Inlet.mu.
type queries struct {
	marks     []charge
	since     time.Time           // when the first arrived
	processed int64               // Inlet.processed at that time
	position  protoactor.Position // shows the progress with local messages
}

// takeQuery holds a query. Called with the lock held.
func (l *Inlet) takeQuery(c charge) {
	if l.queries == nil {
		l.queries = &queries{since: time.Now(), processed: l.processed(), position: l.to.position()}
		l.setQueried(true)
	}
	c.account.in.queries.Add(1)
	c.account.in.queried.Store(true)
	ended := func(c charge) bool { return c.account.in.link.Load() == nil }
	l.queries.marks = append(slices.DeleteFunc(l.queries.marks, ended), c)
}

// setQueried makes an Inbox count each message at once, so that a slow actor does not look stuck.
func (l *Inlet) setQueried(queried bool) {
	if box := l.to.Inbox(); box != nil {
		box.queried.Store(queried)
	}
}

// answerQueries returns the queries if the process has made progress or is idle, and otherwise reports a stall to each sender once.
// Called with the lock held.
func (l *Inlet) answerQueries(done refunds) refunds {
	q := l.queries
	if q == nil || time.Since(q.since) < queryPause {
		return done
	}
	answered := l.processed() > q.processed || l.processed() == l.taken || l.to.position().Since(q.position) > 0
	if answered {
		l.queries = nil
		l.setQueried(false)
	}
	for i, c := range q.marks {
		if answered {
			c.account.in.queries.Add(-1)
		}
		if answered || !c.stall && time.Since(q.since) >= outbound.StallReport {
			c.stall, q.marks[i].stall = !answered, true
			done = append(done, c)
		}
	}
	return done
}

// reportBlocked notifies the peers that ask about an actor's progress if this node waits for credit itself.
func (t *Table) reportBlocked() {
	var asking []*link
	for _, v := range t.inflows.Range {
		in := v.(*inflow)
		queried := in.queried.Swap(false)
		if l := in.link.Load(); l != nil && (queried || in.queries.Load() > 0) {
			asking = append(asking, l)
		}
	}
	if len(asking) == 0 || !t.node.WaitsForCredit() {
		return
	}
	for _, l := range asking {
		l.peer.Notify(wire.WindowChange{Kind: wire.WindowBlocked})
	}
}
