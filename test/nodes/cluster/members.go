package main

import (
	"context"
	"slices"
	"strings"
	"sync"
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

// member is one process of a member, or of a client.
type member struct {
	*actorstest.Node
	cluster  *cluster.Cluster
	joined   bool            // its cluster is from membership.Join
	life     context.Context // of its callers
	quit     context.CancelFunc
	requests sync.WaitGroup // calls that cannot be canceled
	// Owner: world.mu.
	announced []string // the view that its subscriber has, as from viewOf
	hung      bool     // its subscriber never returns
	dead      bool
}

const maxSeeds = 6

// seedCount is how many of the first nodes are seeds: enough that any quorum has one of them.
func (w *world) seedCount() int { return min(w.size-w.quorum()+1, maxSeeds) }

func (w *world) seeds() discovery.Finder {
	var seeds []string
	for i := range w.seedCount() {
		seeds = append(seeds, w.Address(i, 0)+","+w.Address(i, 1))
	}
	return discovery.Static(seeds...)
}

// join runs in a node's Config.Setup.
func (w *world) join(n *actorstest.Node) {
	m := &member{Node: n}
	m.life, m.quit = context.WithCancel(context.Background())
	cfg := membership.Config{Seeds: w.seeds(), Quorum: w.quorum()}
	provider, err := membership.New(n.Node, cfg)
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
	if _, err := n.System.Root.SpawnNamed(actor.PropsFromFunc(model), modelName); err != nil {
		w.fail("join", "%v", err)
	}
	habit := w.rand.IntN(6)
	n.System.EventStream.Subscribe(func(event any) {
		if t, ok := event.(*cluster.ClusterTopology); ok {
			w.noteView(m, t)
			w.react(m, habit)
		}
	})
	counters := actor.PropsFromProducer(func() actor.Actor { return w.produce(m) })
	options := []cluster.ConfigOption{
		cluster.WithKinds(cluster.NewKind(kind, counters), cluster.NewKind(busyKind, actor.PropsFromProducer(w.produceBusy)),
			cluster.NewKind(sheddingKind, actor.PropsFromProducer(w.produceBusy, actors.ShedAfter(100*ms))),
			cluster.NewKind(backlogKind, actor.PropsFromFunc(w.worker))),
	}
	if !w.measuring { // protoactor's gossip decides nothing here, and is slow
		options = append(options, func(c *cluster.Config) { c.GossipInterval = 2 * time.Second })
	}
	m.joined = n.Index%2 == 1 && n.Index < w.size && w.registry == nil && !w.disthash && !w.together
	if m.joined {
		_, err = membership.Join(n.Node, "sim", cfg, append(options, func(c *cluster.Config) {
			produce := c.ClusterContextProducer
			c.ClusterContextProducer = func(started *cluster.Cluster) cluster.Context { // subscribers need it before Join returns
				if m.cluster == nil { // later calls are for copies
					w.enlist(m, started)
				}
				return produce(started)
			}
		})...)
		if err != nil {
			w.fail("join", "%v", err)
		}
		return
	}
	w.enlist(m, cluster.New(n.System, cluster.Configure("sim", provider, lookup, actors.ClusterRemote(n.Node), options...)))
	switch {
	case n.Index >= w.size:
		m.cluster.StartClient()
	case w.together:
		w.work.Go(m.cluster.StartMember)
	default:
		m.cluster.StartMember()
	}
}

func (w *world) enlist(m *member, c *cluster.Cluster) {
	m.cluster = c
	w.mu.Lock()
	defer w.mu.Unlock()
	w.members[m.Index] = m
}

// react is the rest of a subscriber to topologies. It is slow, calls grains, or hangs.
func (w *world) react(m *member, habit int) {
	if !w.subscribers || m.Index > w.size {
		return
	}
	switch habit {
	case 0:
		time.Sleep(4 * time.Second)
	case 1, 2:
		ctx, cancel := context.WithTimeout(m.life, callLimit)
		defer cancel()
		for number := 0; number < 8 && ctx.Err() == nil; number++ {
			_ = w.call(ctx, m, number, false) // the view may have no quorum yet
		}
	case 3:
		w.mu.Lock()
		m.hung = len(m.announced) == w.size
		hung := m.hung
		w.mu.Unlock()
		if hung {
			<-m.life.Done()
		}
	}
}

// viewOf returns "address=id" for each member, sorted.
func viewOf(members cluster.Members) (view []string) {
	for _, m := range members {
		view = append(view, m.Address()+"="+m.GetId())
	}
	slices.Sort(view)
	return view
}

func (w *world) noteView(m *member, t *cluster.ClusterTopology) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m.announced = viewOf(t.GetMembers())
	if !w.measuring && !m.dead && m.Index <= w.size {
		w.logLocked("  node %d sees %s", m.Index, strings.ReplaceAll(strings.Join(m.announced, " "), "-rail0:7400", ""))
	}
}

// requireAnnounced requires that the subscribers of a cluster that has long been stable have its view.
func (w *world) requireAnnounced(nodes []int) {
	views := w.views(nodes)
	w.mu.Lock()
	defer w.mu.Unlock()
	for k, i := range nodes {
		if m := w.members[i]; !m.hung && !slices.Equal(m.announced, views[k]) {
			w.failLocked("subscriber", "that of node %d lacks the latest topology", i)
		}
	}
}

// visit runs short-lived clients, one after the other. Each makes a call. It returns the last few, which still run.
func (w *world) visit() (staying []int) {
	for k := range w.visitors {
		i := w.size + 1 + k
		w.Restart(i)
		w.mu.Lock()
		w.totals.faults["visitor"]++
		w.mu.Unlock()
		ctx, cancel := context.WithTimeout(context.Background(), callLimit)
		if err := w.call(ctx, w.members[i], hub, false); err != nil {
			w.fail("visitor", "its call has failed: %v", err)
		}
		cancel()
		if k >= w.visitors-3 {
			staying = append(staying, i)
		} else if err := w.Stop(i); err != nil {
			w.fail("visitor", "its Shutdown returns: %v", err)
		}
	}
	return staying
}
