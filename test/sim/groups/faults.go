package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/group"
	"railyard/internal/bubble"
	"railyard/rma"
)

const (
	outageLimit = 3 * time.Second
	poolLimit   = 2 << 20
	// settling is the time in which a healed group must have all its members, with the current version.
	settling = 15 * time.Second
)

var sizes = []int{0, 1, 4096, 16<<10 + 1, 70_001, 250_000, 400_003, 400_003}

// counters says how often each fault and outcome has occurred.
type counters struct {
	mu sync.Mutex
	n  map[string]int
}

var coverage = counters{n: make(map[string]int)}

func (c *counters) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n[name]++
}

func (c *counters) String() (text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.n)) {
		text += fmt.Sprintf("\n%8d %s", c.n[name], name)
	}
	return text
}

// world is one seed's run. Node 0 has the owner.
type world struct {
	*actorstest.Cluster
	rand    *rand.Rand
	fail    func(problem string)
	nodes   int
	rate    int
	store   *group.Store
	g       *group.Group
	owner   *actor.PID
	calls   sync.WaitGroup
	lastID  uint32
	dead    map[int]bool
	members *ledger
}

func (w *world) check(ok bool, format string, args ...any) {
	if !ok {
		w.fail(fmt.Sprintf(format, args...))
	}
}

func runSeed(t *testing.T, seed uint64, fail func(problem string)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{rand: rand.New(rand.NewPCG(seed, 0)), fail: fail, dead: make(map[int]bool), members: newLedger(),
			store: group.NewStore(actors.PoolConfig{Limit: poolLimit})}
		w.start(t)
		for range 8 {
			w.call()
			time.Sleep(time.Duration(w.rand.IntN(500)) * time.Millisecond)
			w.fault()
		}
		if w.rand.IntN(4) > 0 {
			w.converge()
		}
		w.end()
	})
}

func (w *world) start(t *testing.T) {
	w.nodes, w.rate = 4+w.rand.IntN(2), 100_000<<w.rand.IntN(4)
	kinds := map[string]*actor.Props{"worker": w.store.Kind(actor.PropsFromProducer(func() actor.Actor { return &member{world: w} }))}
	w.Cluster = actorstest.New(quiet{t}, w.nodes, actorstest.Links(time.Duration(1+w.rand.IntN(3000))*time.Microsecond, 0),
		actorstest.Configure(func(_ int, c *actors.Config) { c.Kinds, c.OutageLimit = kinds, outageLimit }))
	cfg := group.Config{Kind: "worker"}
	for i := range w.nodes {
		w.Limit(i, w.rate, w.rate)
		cfg.Addresses = append(cfg.Addresses, w.Address(i, 0))
	}
	cfg.Addresses[0] = w.Address(w.rand.IntN(w.nodes), 0) // on the owner's node, or beside another member
	started, states := make(chan error), make(map[int]group.State)
	w.owner = w.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			if w.g == nil {
				var err error
				cfg.Owner = c
				w.g, err = group.Start(w.Node(0).Node, cfg)
				started <- err
			}
		case group.Event:
			trace("rank %d at %s: %s, version %d: %v", m.Rank, m.Address, m.State, m.Version, m.Err)
			w.check(m.State != group.Live || states[m.Rank] != group.Live, "rank %d went live twice, and the owner saw no failure", m.Rank)
			w.check(m.Err != nil || m.State != group.Restarting && m.State != group.Failed, "rank %d failed without a reason", m.Rank)
			states[m.Rank] = m.State
		case string:
			panic(m)
		}
	}))
	err := <-started
	w.check(err == nil, "starting: %v", err)
	if w.rand.IntN(4) > 0 {
		err = w.g.Wait(t.Context(), w.nodes)
		w.check(err == nil, "waiting for the members: %v", err)
	}
}

// call starts one call or broadcast, which is canceled or times out at a random time.
func (w *world) call() {
	w.lastID++
	id, limit := w.lastID, time.Duration(1+w.rand.IntN(3000))*time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	if w.rand.IntN(3) == 0 {
		limit /= 4
		time.AfterFunc(limit, cancel)
	}
	kind, size, quorum := w.rand.IntN(8), sizes[w.rand.IntN(len(sizes))], max(w.rand.IntN(2*w.nodes)-w.nodes, 0)
	w.calls.Go(func() {
		defer cancel()
		began := time.Now()
		switch kind {
		case 0:
			w.askOne(ctx, id)
		case 1, 2:
			w.askMany(ctx, id, quorum) //nolint:errcheck // any member may fail
		default:
			w.broadcast(ctx, id, size, quorum) //nolint:errcheck // any member may fail
		}
		w.check(time.Since(began) <= limit, "call %d took %v, and its context %v", id, time.Since(began), limit)
	})
}

func (w *world) fault() {
	node, other := 1+w.rand.IntN(w.nodes-1), 1+w.rand.IntN(w.nodes-1)
	toMember := func(message string) {
		if m := w.g.Members()[node]; m.PID != nil {
			w.Node(0).System.Root.Send(m.PID, []byte(message))
		}
	}
	faults := []struct {
		name string
		run  func()
	}{
		{"cut", func() { node = w.rand.IntN(w.nodes); w.Cut(node, w.rand.IntN(2)) }},
		{"partition", func() { node = w.rand.IntN(w.nodes); w.Partition(node) }},
		{"separation", func() { w.Separate(node, 1+node%(w.nodes-1)); w.Separate(node, other) }},
		{"isolation", func() { isolate(w.Cluster, node, w.nodes-1, 0) }},
		{"kill", func() { w.members.forget(w.Node(node).Node); w.Kill(node); w.dead[node] = true }},
		{"restart", func() { w.members.forget(w.Node(node).Node); w.Restart(node); w.dead[node] = false }},
		{"slow node", func() { w.Limit(node, w.rate/(1+9*w.rand.IntN(2)), w.rate/(1+9*w.rand.IntN(2))) }},
		{"panic", func() { toMember("panic") }},
		{"exit", func() { toMember("exit") }},
		{"stuck member", func() { toMember("sleep") }},
		{"replacement", func() { w.replace(node) }},
		{"heal", w.Heal},
		{"heal", w.Heal},
	}
	f := faults[w.rand.IntN(len(faults))]
	coverage.add("fault: " + f.name)
	f.run()
	trace("%s, node %d", f.name, node)
}

func (w *world) replace(node int) {
	for range w.g.Remove(w.Address(node, 0)) {
		_, err := w.g.Add(w.Address(node, 0))
		w.check(err == nil, "adding a member: %v", err)
	}
}

func request(id uint32) []byte { return binary.BigEndian.AppendUint32(nil, id) }

// outcome records what a call's error claims about a member. The ledger checks it at the end.
func (w *world) outcome(what string, id uint32, rank int, err error) {
	switch {
	case err == nil:
		coverage.add(what + ": succeeded")
		w.check(w.members.runs(id, rank) > 0, "%s %d succeeded at rank %d, which has not handled it", what, id, rank)
	case errors.Is(err, rma.ErrOutcomeUnknown):
		coverage.add(what + ": unknown")
	case what == "broadcast": // the rank's next actor may get it
		coverage.add(what + ": failed")
	default:
		coverage.add(what + ": did not run")
		w.members.forbid(id, rank, err)
	}
}

func (w *world) askOne(ctx context.Context, id uint32) {
	_, err := group.AskOne[[]byte](ctx, w.g, request(id))
	w.members.limitToOne(id)
	w.outcome("AskOne", id, anyRank, err)
}

func (w *world) askMany(ctx context.Context, id uint32, quorum int) (results []group.Result[[]byte], err error) {
	if quorum == 0 {
		results, err = group.AskAll[[]byte](ctx, w.g, request(id))
	} else {
		results, err = group.AskQuorum[[]byte](ctx, w.g, quorum, request(id))
	}
	w.check(len(results) == w.nodes, "call %d has %d results for %d ranks", id, len(results), w.nodes)
	succeeded := 0
	for rank, result := range results {
		if w.outcome("AskAll", id, rank, result.Err); result.Err == nil {
			succeeded++
			w.check(int(result.Reply[0]) == rank, "rank %d has the reply of rank %d", rank, result.Reply[0])
		}
	}
	w.check(quorum == 0 || (err == nil) == (succeeded >= quorum) || w.g.Err() != nil, "%d of %d succeeded: %v", succeeded, quorum, err)
	return results, err
}

// broadcast overwrites its memory and its message as soon as the call returns.
func (w *world) broadcast(ctx context.Context, id uint32, size, quorum int) (err error) {
	message, memory := binary.BigEndian.AppendUint32(request(id), uint32(size)), append(content(id, size), 0)
	region, err := w.Node(0).Register(memory, rma.RemoteRead)
	if err != nil {
		return err // the node has shut down
	}
	first, _ := w.Node(0).Ref(region).Slice(0, size/3)
	second, _ := w.Node(0).Ref(region).Slice(size/3, size-size/3)
	before := w.g.Members()
	if quorum == 0 {
		err = w.g.Broadcast(ctx, message, first, second)
	} else {
		err = w.g.BroadcastQuorum(ctx, quorum, message, first, second)
	}
	trace("broadcast %d of %d bytes: %v", id, size, err)
	clear(message)
	clear(memory)
	var failed group.Errors
	switch {
	case quorum > 0 && err == nil:
		w.check(w.members.runs(id, anyRank) >= quorum, "broadcast %d has not reached its quorum of %d", id, quorum)
	case err == nil || errors.As(err, &failed):
		for rank, m := range w.g.Members() {
			if m.State != group.Removed && m.PID != nil && m.PID.Equal(before[rank].PID) || failed[rank] != nil { // it was not vacant
				w.outcome("broadcast", id, rank, failed[rank])
			}
		}
	case !errors.Is(err, group.ErrTooFew):
		coverage.add("broadcast: not sent")
		w.members.forbid(id, anyRank, err)
	}
	return errors.Join(err, region.Revoke())
}

// converge heals the network, and checks that the group recovers. Dead nodes return only after the others have been checked.
func (w *world) converge() {
	w.calls.Wait()
	trace("healing, with NICs of %d bytes per second", w.rate)
	w.Heal()
	for i := range w.nodes {
		w.Limit(i, w.rate, w.rate)
	}
	if time.Sleep(outageLimit); w.rand.IntN(3) == 0 {
		isolate(w.Cluster, 1+w.rand.IntN(w.nodes-1), w.nodes-1, 0)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*settling)
	defer cancel()
	live := 0
	for _, m := range w.g.Members() {
		if !w.dead[int(nodeNumberOf(m.Address))] {
			live++
		}
	}
	time.Sleep(outageLimit)
	err := w.g.Wait(ctx, live)
	w.check(err == nil, "the members on running nodes have not returned: %v", err)
	w.lastID++
	if err := w.broadcast(ctx, w.lastID, 300_001, live); live > 0 {
		w.check(err == nil, "a broadcast to the members on running nodes failed: %v", err)
	}
	for i := range w.nodes {
		if w.dead[i] {
			w.Restart(i)
			w.dead[i] = false
		}
	}
	err = w.g.Wait(ctx, w.nodes)
	w.check(err == nil, "the members on restarted nodes have not returned: %v", err)
	results, err := w.askMany(ctx, w.lastID+1, 0)
	w.check(err == nil, "a call to the recovered group failed: %v", err)
	for rank, result := range results {
		w.check(err != nil || bytes.Equal(result.Reply[1:], request(w.lastID)), "rank %d lacks the current version", rank)
	}
	w.lastID++
	coverage.add("recovered")
}

// end ends the group in one of five ways, and checks that nothing is left.
func (w *world) end() {
	way := []string{"Stop", "owner stops", "owner panics", "owner's node stops", "owner's node is killed"}[w.rand.IntN(5)]
	switch coverage.add("end: " + way); way {
	case "Stop":
		go w.g.Stop(context.Background()) //nolint:errcheck // Done is checked below
	case "owner stops":
		w.Node(0).System.Root.Stop(w.owner)
	case "owner panics":
		w.Node(0).System.Root.Send(w.owner, "as asked")
	case "owner's node stops":
		_ = w.Stop(0) // it reports peers that are unreachable
		w.dead[0] = true
	default:
		w.members.forget(w.Node(0).Node)
		w.Kill(0)
		w.dead[0] = true
	}
	select {
	case <-w.g.Done():
	case <-time.After(settling):
		w.fail("the group has not ended after: " + way)
	}
	w.calls.Wait()
	time.Sleep(outageLimit + 6*time.Second)
	synctest.Wait()
	w.members.checkEnd(w)
	for i := range w.nodes {
		if !w.dead[i] {
			pool, err := w.store.Pool(w.Node(i).Node)
			w.check(err == nil && pool.Stats().Used == 0, "the pool of node %d is not empty after: %s", i, way)
		}
	}
	w.Heal()
}
