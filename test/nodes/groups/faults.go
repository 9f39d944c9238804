package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/group"
	"railyard/internal/support/bubble"
	"railyard/internal/support/errtext"
	"railyard/rail"
	"railyard/rma"
)

const (
	outageLimit = 3 * time.Second
	// poolLimit fits three versions, as limits.md asks for when their sizes vary.
	poolLimit = 3 * (400 << 10)
	// ending is the time in which a group must end.
	ending = 15 * time.Second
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
	*causes
	log       *traceLog
	rand      *rand.Rand
	fail      func(problem string)
	nodes     int
	rate      int
	stores    []store // by node
	finder    *finder // nil if the group has a fixed list
	rails     [][]int // the rails that each node uses since its last start
	g         *group.Group
	owner     *actor.PID
	calls     sync.WaitGroup
	lastID    uint32
	published atomic.Uint64 // the number of the current version
	failed    atomic.Bool   // a member has been Failed
	dead      map[int]bool
	members   *ledger
}

func (w *world) check(ok bool, format string, args ...any) {
	if !ok {
		w.fail(fmt.Sprintf(format, args...))
	}
}

// runSeed calls fail with each problem and the trace that led to it.
func runSeed(t *testing.T, seed uint64, fail func(problem, trace string)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{rand: rand.New(rand.NewPCG(seed, 0)), log: new(traceLog), causes: new(causes), dead: make(map[int]bool),
			members: newLedger()}
		w.fail = func(problem string) { fail(problem, w.log.String()) }
		w.startNodes(t)
		if w.rand.IntN(6) == 0 {
			w.crashEarlierOwner()
		}
		w.startGroup()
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

// startNodes gives each node two of four rails. The first names the node, and the group knows it by the second, as by a host name.
func (w *world) startNodes(t *testing.T) {
	w.nodes, w.rate = 4+w.rand.IntN(2), 100_000<<w.rand.IntN(4)
	w.rails = slices.Repeat([][]int{{0, 1}}, w.nodes)
	own := group.NewStore(actors.PoolConfig{Limit: poolLimit})
	w.stores = slices.Repeat([]store{own}, w.nodes)
	for node := 1; node < w.nodes && otherStore != nil; node++ {
		if w.rand.IntN(2) == 0 {
			w.stores[node] = otherStore()
		}
	}
	props := actor.PropsFromProducer(func() actor.Actor { return &member{world: w} })
	w.Cluster = actorstest.New(logged{t, w.log}, w.nodes, actorstest.Rails(4),
		actorstest.Links(time.Duration(1+w.rand.IntN(3000))*time.Microsecond, 0),
		actorstest.Configure(func(i int, c *actors.Config) {
			c.Kinds = map[string]*actor.Props{"worker": w.stores[i].Kind(props)}
			c.OutageLimit, c.Rails = outageLimit, []rail.Binding{c.Rails[w.rails[i][0]], c.Rails[w.rails[i][1]]}
		}))
	for i := range w.nodes {
		w.Limit(i, w.rate, w.rate)
	}
}

// separateMembers leaves each node only its links to the owner.
func (w *world) separateMembers() {
	for a := 1; a < w.nodes; a++ {
		for b := 1; b < a; b++ {
			w.Separate(a, b)
		}
	}
}

// listed returns the address by which the group knows a node.
func (w *world) listed(node int) string { return w.Address(node, w.rails[node][1]) }

func (w *world) others() (addresses []string) {
	for node := 1; node < w.nodes; node++ {
		addresses = append(addresses, w.listed(node))
	}
	return addresses
}

func (w *world) startGroup() {
	cfg := group.Config{Kind: "worker"}
	if w.rand.IntN(3) == 0 {
		w.finder = &finder{addresses: w.others(), changed: make(chan struct{}, 1)}
		cfg.Addresses, cfg.Finder = []string{w.listed(0)}, w.finder
	} else { // rank 0 is on the owner's node, or beside another member
		cfg.Addresses = append([]string{w.listed(w.rand.IntN(w.nodes))}, w.others()...)
	}
	w.log.printf("starting at %v, with a finder: %t; NICs of %d bytes per second", cfg.Addresses, w.finder != nil, w.rate)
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
			w.checkEvent(m, states[m.Rank])
			states[m.Rank] = m.State
		case string:
			panic(m)
		}
	}))
	err := <-started
	w.check(err == nil, "starting: %v", err)
	if w.rand.IntN(4) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), soon)
		defer cancel()
		err = w.g.Wait(ctx, w.nodes)
		w.check(err == nil, "waiting for the members: %v", err)
		if err == nil && w.finder == nil {
			w.removeDuringCall()
		}
	}
}

// removeDuringCall checks, before any fault, that a member answers the call that it has when it is removed.
func (w *world) removeDuringCall() {
	address := w.listed(1 + w.rand.IntN(w.nodes-1))
	removed := make(chan int, 1)
	time.AfterFunc(time.Duration(1+w.rand.IntN(50))*time.Millisecond, func() { removed <- w.g.Remove(address) })
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	_, err := group.AskAll[any](ctx, w.g, []byte("later"))
	w.check(err == nil, "a call during the removal of %s: %v", address, err)
	for range <-removed {
		_, err = w.g.Add(address)
		w.check(err == nil, "adding a member: %v", err)
	}
	err = w.g.Wait(ctx, w.nodes)
	w.check(err == nil, "waiting for the replacement: %v", err)
}

func (w *world) checkEvent(e group.Event, before group.State) {
	w.log.printf("rank %d at %s: %s, version %d: %v", e.Rank, e.Address, e.State, e.Version, e.Err)
	w.check(e.State != group.Live || before != group.Live, "rank %d went live twice, and the owner saw no failure", e.Rank)
	w.check(e.Err != nil || e.State != group.Restarting && e.State != group.Failed, "rank %d failed without a reason", e.Rank)
	w.check(e.State != group.Live || !w.members.isStarting(e.PID), "rank %d is live before it has handled Started", e.Rank)
	if e.State == group.Failed {
		coverage.add("member: failed")
		w.failed.Store(true)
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
	bad := kind > 2 && w.rand.IntN(16) == 0
	if bad {
		coverage.add("fault: bad version")
		w.badVersion = true
	}
	w.calls.Go(func() {
		defer cancel()
		began := time.Now()
		switch kind {
		case 0:
			w.askOne(ctx, id)
		case 1:
			w.askEach(ctx, id)
		case 2:
			w.askMany(ctx, id, quorum) //nolint:errcheck // any member may fail
		default:
			w.broadcast(ctx, w.g, content{id, size, bad}, quorum) //nolint:errcheck // any member may fail
		}
		w.check(time.Since(began) <= limit, "call %d took %v, and its context %v", id, time.Since(began), limit)
	})
}

func (w *world) fault() {
	node, other := 1+w.rand.IntN(w.nodes-1), 1+w.rand.IntN(w.nodes-1)
	toMember := func(message string) {
		if members := w.g.Members(); node < len(members) && members[node].PID != nil {
			w.Node(0).System.Root.Send(members[node].PID, []byte(message))
		}
	}
	faults := []struct {
		name string
		run  func()
	}{
		{"cut", func() { node = w.rand.IntN(w.nodes); w.Cut(node, w.rails[node][w.rand.IntN(2)]) }},
		{"partition", func() { node = w.rand.IntN(w.nodes); w.Partition(node) }},
		{"separation", func() { w.Separate(node, 1+node%(w.nodes-1)); w.Separate(node, other) }},
		{"isolation", func() { isolate(w.Cluster, node, w.nodes-1, 0) }},
		{"kill", func() { w.members.forget(w.Node(node).Node); w.Kill(node); w.dead[node] = true }},
		{"restart", func() { w.restart(node) }},
		{"restart under another name", func() { w.rails[node] = []int{2 - w.rails[node][0], 1}; w.restart(node) }},
		{"slow node", func() { w.Limit(node, w.rate/(1+9*w.rand.IntN(2)), w.rate/(1+9*w.rand.IntN(2))) }},
		{"panic", func() { toMember("panic") }},
		{"exit", func() { toMember("exit") }},
		{"stuck member", func() { toMember("sleep") }},
		{"star", w.separateMembers},
		{"slow start", func() { w.slowStart.Store(true); toMember("exit") }},
		{"dependency away", func() { w.dependencyAway.Store(true); toMember("panic") }},
		{"kept versions", func() { w.keeping.Store(true) }},
		{"full store", func() { w.fillStore(node) }},
		{"replacement", func() { w.replace(node) }},
		{"heal", w.Heal},
		{"heal", w.Heal},
		{"heal", w.Heal},
	}
	f := faults[w.rand.IntN(len(faults))]
	coverage.add("fault: " + f.name)
	f.run()
	w.log.printf("%s, node %d", f.name, node)
}

func (w *world) restart(node int) {
	w.members.forget(w.Node(node).Node)
	w.Restart(node)
	w.dead[node] = false
}

func (w *world) replace(node int) {
	if w.finder != nil {
		w.finder.set(slices.Delete(w.others(), node-1, node))
		time.Sleep(100 * time.Millisecond)
		w.call()
		w.finder.set(w.others())
		return
	}
	removed := w.g.Remove(w.listed(node))
	w.call()
	time.Sleep(time.Duration(w.rand.IntN(2)) * 100 * time.Millisecond)
	for range removed {
		_, err := w.g.Add(w.listed(node))
		w.check(err == nil, "adding a member: %v", err)
	}
}

func request(id uint32) []byte { return binary.BigEndian.AppendUint32(nil, id) }

// outcome records what a call's error claims about a member. The ledger checks it at the end.
func (w *world) outcome(what string, id uint32, rank int, err error) {
	if err != nil {
		flaw := errtext.Cause(err.Error())
		w.check(flaw == nil, "%s %d at rank %d: %v", what, id, rank, flaw)
	}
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

// askEach checks that the shares add up: all requests have one size, and the error names each rank that has not answered.
func (w *world) askEach(ctx context.Context, id uint32) {
	var sizes []int
	results, err := group.AskEach[[]byte](ctx, w.g, func(_, size int) any {
		sizes = append(sizes, size)
		return request(id)
	})
	w.check(!slices.ContainsFunc(sizes, func(size int) bool { return size != len(results) }),
		"call %d has %d results for the sizes %v", id, len(results), sizes)
	var failed group.Errors
	named := errors.As(err, &failed)
	for rank, result := range results {
		w.outcome("AskEach", id, rank, result.Err)
		w.check((result.Err == nil) == (failed[rank] == nil) || !named && errors.Is(err, group.ErrStopped),
			"call %d has ended at rank %d with %v, and as a whole with %v", id, rank, result.Err, err)
	}
}

func (w *world) askMany(ctx context.Context, id uint32, quorum int) (results []group.Result[[]byte], err error) {
	if quorum == 0 {
		results, err = group.AskAll[[]byte](ctx, w.g, request(id))
	} else {
		results, err = group.AskQuorum[[]byte](ctx, w.g, quorum, request(id))
	}
	w.check(len(results) == w.nodes || w.finder != nil && len(results) < w.nodes,
		"call %d has %d results for %d ranks", id, len(results), w.nodes)
	succeeded := 0
	for rank, result := range results {
		w.outcome("AskAll", id, rank, result.Err)
		if result.Err == nil {
			succeeded++
			w.check(int(result.Reply[0]) == rank, "rank %d has the reply of rank %d", rank, result.Reply[0])
		}
	}
	w.check(quorum == 0 || (err == nil) == (succeeded >= quorum) || w.g.Err() != nil, "%d of %d succeeded: %v", succeeded, quorum, err)
	return results, err
}

// broadcast overwrites its memory and its message as soon as the call returns.
func (w *world) broadcast(ctx context.Context, g *group.Group, c content, quorum int) (err error) {
	id, size, message, memory := c.id, c.size, c.message(), append(c.data(), 0)
	region, err := w.Node(0).Register(memory, rma.RemoteRead)
	if err != nil {
		return err // the node has shut down
	}
	first, _ := w.Node(0).Ref(region).Slice(0, size/3)
	second, _ := w.Node(0).Ref(region).Slice(size/3, size-size/3)
	before := g.Members()
	w.log.printf("broadcast %+v with a quorum of %d begins", c, quorum)
	if quorum == 0 {
		err = g.Broadcast(ctx, message, first, second)
	} else {
		err = g.BroadcastQuorum(ctx, quorum, message, first, second)
	}
	w.log.printf("broadcast %d ends: %v", id, err)
	clear(message)
	clear(memory)
	var failed group.Errors
	if err == nil || errors.As(err, &failed) || errors.Is(err, group.ErrTooFew) {
		w.published.Add(1)
	}
	switch {
	case quorum > 0 && err == nil:
		w.check(w.members.runs(id, anyRank) >= quorum, "broadcast %d has not reached its quorum of %d", id, quorum)
	case err == nil || failed != nil:
		for rank, m := range g.Members() {
			if rank < len(before) && m.PID != nil && m.PID.Equal(before[rank].PID) || failed[rank] != nil { // not vacant
				w.outcome("broadcast", id, rank, failed[rank])
			}
		}
	case !errors.Is(err, group.ErrTooFew):
		coverage.add("broadcast: not sent")
		w.members.forbid(id, anyRank, err)
	}
	return errors.Join(err, region.Revoke())
}

// end ends the group in one of five ways, and checks that nothing is left.
func (w *world) end() {
	way := []string{"Stop", "owner stops", "owner panics", "owner's node stops", "owner's node is killed"}[w.rand.IntN(5)]
	w.log.printf("end: %s", way)
	coverage.add("end: " + way)
	switch way {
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
	case <-time.After(ending):
		w.fail("the group has not ended after: " + way)
	}
	w.calls.Wait()
	w.removeCauses()
	time.Sleep(outageLimit + 6*time.Second)
	synctest.Wait()
	w.members.checkEnd(w)
	for i := range w.nodes {
		if !w.dead[i] {
			pool, err := w.stores[i].Pool(w.Node(i).Node)
			w.check(err == nil && pool.Stats().Used == 0, "the pool of node %d is not empty after: %s", i, way)
		}
	}
	w.Heal()
}
