package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/grain"
	"railyard/rma"
)

const (
	kind   = "counter"
	grains = 24
	// A grain needs less than the second that the guarantee allows it to stop.
	writeTime = 10 * time.Millisecond
	stopTime  = 700 * time.Millisecond
	callEvery = 250 * time.Millisecond
	callLimit = 12 * time.Second
)

var errStale = errors.New("another activation has written the counter")

// ledger has the store, and what the application has seen. Owner: world.mu.
type ledger struct {
	stored    map[string]int // a counter's value is also its version
	confirmed map[string]map[int]bool
	unknown   map[string]int
	live      map[string]*counter
	// strictSince is when a period began in which no call may fail. It is zero outside of one.
	strictSince time.Time
}

func newLedger() ledger {
	return ledger{stored: make(map[string]int), confirmed: make(map[string]map[int]bool), unknown: make(map[string]int),
		live: make(map[string]*counter)}
}

// counter loads its value once, and confirms an increment after the store has taken it.
type counter struct {
	*world
	member *member
	key    string
	value  int
}

// keyOf spreads the keys, which protoactor's hash does not do for those that differ only at the end.
func keyOf(i int) string { return strconv.FormatUint(uint64(i+1)*0x9e3779b97f4a7c15>>40, 36) }

// Receive implements actor.Actor.
func (g *counter) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		g.key = m.Identity.GetIdentity()
		g.activate()
	case *actor.Stopping:
		if g.key[len(g.key)-1]%2 == 0 {
			time.Sleep(stopTime)
		}
	case *actor.Stopped:
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.live[g.key] == g {
			delete(g.live, g.key)
		}
	case []byte:
		if !g.increment() {
			c.Respond(errStale)
			c.Stop(c.Self())
			return
		}
		c.Respond(strconv.AppendInt(nil, int64(g.value), 10))
	}
}

func (g *counter) activate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.member.dead {
		return
	}
	if other := g.live[g.key]; other != nil && !other.member.dead {
		g.failLocked("overlap", "grain %s starts on node %d while it runs on node %d", g.key, g.member.Index, other.member.Index)
	}
	g.live[g.key] = g
	g.value = g.stored[g.key]
	g.totals.started++
}

func (g *counter) increment() bool {
	time.Sleep(writeTime)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.member.dead || g.stored[g.key] != g.value {
		return false
	}
	g.value++
	g.stored[g.key] = g.value
	return true
}

// load calls grains from a node until that ends.
func (w *world) load(m *member, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	w.work.Go(func() {
		for ; m.life.Err() == nil; time.Sleep(callEvery) {
			key := keyOf(random.IntN(grains))
			w.work.Go(func() { _ = w.call(m, key, callLimit) }) // call judges the result
		}
	})
}

func (w *world) call(m *member, key string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(m.life, limit)
	defer cancel()
	began := time.Now()
	reply, err := grain.Ask[[]byte](ctx, m.Node.Node, m.cluster, key, kind, []byte("add"))
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.confirm(key, string(reply))
	case !w.strictSince.IsZero() && began.After(w.strictSince) && m.life.Err() == nil:
		w.failLocked("mild fault", "a call from node %d has failed: %v", m.Index, err)
	case errors.Is(err, rma.ErrOutcomeUnknown):
		w.unknown[key]++
		w.totals.unknown++
	}
	return err
}

func (w *world) confirm(key, reply string) {
	value, _ := strconv.Atoi(reply)
	if w.confirmed[key][value] || value > w.stored[key] {
		w.failLocked("writes", "the increment of %s to %d is lost", key, value)
	}
	if w.confirmed[key] == nil {
		w.confirmed[key] = make(map[int]bool)
	}
	w.confirmed[key][value] = true
	w.totals.confirmed++
}

// requireAnswers requires that each grain answers one of the nodes by the deadline.
func (w *world) requireAnswers(deadline time.Time, nodes []int) {
	var calls sync.WaitGroup
	for i := range grains {
		m := w.members[nodes[i%len(nodes)]]
		calls.Go(func() {
			for {
				err := w.call(m, keyOf(i), time.Until(deadline))
				if err == nil {
					return
				}
				if time.Now().After(deadline.Add(-callEvery)) {
					w.fail("progress", "node %d gets no answer: %v", m.Index, err)
				}
				time.Sleep(callEvery)
			}
		})
	}
	calls.Wait()
}

// checkSums requires that the store has each confirmed increment, and none that is known not to have run.
func (w *world) checkSums() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, stored := range w.stored {
		if confirmed := len(w.confirmed[key]); stored < confirmed || stored > confirmed+w.unknown[key] {
			w.failLocked("writes", "%s is %d, after %d confirmed and %d unknown increments", key, stored, confirmed, w.unknown[key])
		}
	}
}
