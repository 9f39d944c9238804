package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
)

// world is one run. The nodes below size may be members, and the one at size is a client.
type world struct {
	*actorstest.Cluster
	seed     uint64
	rand     *rand.Rand // only for the test's goroutine
	size     int
	disthash bool
	registry *registry // nil: package membership is the provider
	idle     bool      // nobody calls grains
	together bool      // a start does not wait for the second that StartMember sleeps
	started  bool      // a node that starts joins the cluster
	began    time.Time
	floods   []context.CancelFunc
	work     sync.WaitGroup

	mu      sync.Mutex
	trace   strings.Builder
	members map[int]*member
	totals  *totals
	ledger
}

// totals are the figures of all runs.
type totals struct {
	faults                      map[string]int
	confirmed, unknown, started int
	slowestRepair               time.Duration
}

func (t *totals) String() string {
	return fmt.Sprintf("%d confirmed writes, %d unknown, %d activations, slowest repair %v, faults %v",
		t.confirmed, t.unknown, t.started, t.slowestRepair, t.faults)
}

// member is one process of a member, or of the client.
type member struct {
	*actorstest.Node
	cluster *cluster.Cluster
	life    context.Context
	quit    context.CancelFunc
	// Owner: world.mu.
	view []string // "address=id", sorted
	dead bool
}

func newWorld(seed uint64, all *totals) *world {
	return &world{seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), members: make(map[int]*member), totals: all,
		ledger: newLedger()}
}

func (w *world) quorum() int { return w.size/2 + 1 }

func (w *world) logLocked(format string, args ...any) {
	fmt.Fprintf(&w.trace, "%8.3f %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

func (w *world) log(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logLocked(format, args...)
}

func (w *world) failLocked(checker, format string, args ...any) {
	fmt.Printf("%sseed %d at %v: %s\nseen by: %s\n", &w.trace, w.seed, time.Since(w.began), fmt.Sprintf(format, args...), checker)
	os.Exit(1)
}

func (w *world) fail(checker, format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failLocked(checker, format, args...)
}

// quiet is a test without the nodes' warnings, of which faults cause many.
type quiet struct{ testing.TB }

func (quiet) Output() io.Writer { return io.Discard }

// build makes the network. No node runs afterwards.
func (w *world) build(t *testing.T) {
	w.Cluster = actorstest.New(quiet{t}, w.size+1, actorstest.Links(200*time.Microsecond, 0), actorstest.Setup(w.join),
		actorstest.Configure(func(_ int, c *actors.Config) { c.Errors = map[string]error{"stale": errStale} }))
	for i := range w.size + 1 {
		w.Kill(i)
	}
	w.separateSwitches()
	w.started = true
}

// seeds are a quorum's addresses or more, so that any quorum has one of them.
func (w *world) seeds() discovery.Finder {
	var seeds []string
	for i := range w.size - w.quorum() + 1 {
		seeds = append(seeds, w.Address(i, 0)+","+w.Address(i, 1))
	}
	return discovery.Static(seeds[:min(len(seeds), 4)]...)
}

// join runs in a node's Setup.
func (w *world) join(n *actorstest.Node) {
	if !w.started {
		return
	}
	m := &member{Node: n}
	m.life, m.quit = context.WithCancel(context.Background())
	provider, err := membership.New(n.Node, membership.Config{Seeds: w.seeds(), Quorum: w.quorum()})
	if err != nil {
		w.fail("join", "%v", err)
	}
	if w.registry != nil {
		provider = &poller{registry: w.registry, node: n.Node, every: w.between(50*time.Millisecond, 3*time.Second)}
	}
	lookup := grain.Lookup(n.Node)
	if w.disthash {
		lookup = disthash.New()
	}
	n.System.EventStream.Subscribe(func(event any) {
		if t, ok := event.(*cluster.ClusterTopology); ok {
			w.noteView(m, t)
		}
	})
	counters := actor.PropsFromProducer(func() actor.Actor { return &counter{world: w, member: m} })
	m.cluster = cluster.New(n.System, cluster.Configure("sim", provider, lookup, actors.ClusterRemote(n.Node),
		cluster.WithKinds(cluster.NewKind(kind, counters))))
	if !w.idle {
		m.cluster.Config.GossipInterval = 2 * time.Second // protoactor's gossip decides nothing here, and is slow
	}
	w.mu.Lock()
	w.members[n.Index] = m
	w.mu.Unlock()
	switch {
	case n.Index == w.size:
		m.cluster.StartClient()
	case w.together:
		w.work.Go(m.cluster.StartMember)
	default:
		m.cluster.StartMember()
	}
	if !w.idle {
		w.load(m, w.rand.Uint64())
	}
}

func (w *world) noteView(m *member, t *cluster.ClusterTopology) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m.view = nil
	for _, other := range t.GetMembers() {
		m.view = append(m.view, other.Address()+"="+other.GetId())
	}
	slices.Sort(m.view)
	if !w.idle && !m.dead {
		w.logLocked("  node %d sees %s", m.Index, strings.ReplaceAll(strings.Join(m.view, " "), "-rail0:7400", ""))
	}
}

// nodes returns the members' nodes that run, or those that do not.
func (w *world) nodes(running bool) (list []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.size {
		if m := w.members[i]; (m != nil && !m.dead) == running {
			list = append(list, i)
		}
	}
	return list
}

// views returns what each node sees.
func (w *world) views(nodes []int) (views [][]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, i := range nodes {
		views = append(views, w.members[i].view)
	}
	return views
}

// agree reports whether the members, and the other nodes, all see exactly these members.
func (w *world) agree(members []int, others ...int) bool {
	views := w.views(slices.Concat(members, others))
	lacks := func(i int) bool {
		return !slices.ContainsFunc(views[0], func(s string) bool { return strings.HasPrefix(s, w.Address(i, 0)+"=") })
	}
	differs := func(view []string) bool { return !slices.Equal(view, views[0]) }
	return len(views[0]) == len(members) && !slices.ContainsFunc(members, lacks) && !slices.ContainsFunc(views, differs)
}

// awaitAgreement returns how long it takes until agree holds.
func (w *world) awaitAgreement(limit time.Duration, members []int, others ...int) time.Duration {
	began := time.Now()
	for !w.agree(members, others...) {
		if time.Since(began) > limit {
			w.fail("agreement", "the members %v and the nodes %v do not agree after %v", members, others, limit)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(began)
}

func (w *world) between(low, high time.Duration) time.Duration {
	return low + time.Duration(w.rand.Int64N(int64(high-low)))
}

func (w *world) end() {
	for _, m := range w.members {
		m.quit()
	}
	w.work.Wait()
}
