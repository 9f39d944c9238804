package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/group"
	"railyard/internal/support/bubble"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

const laterVersions = 3

// outcome is what the users of a shape get.
type outcome struct {
	first, usual        time.Duration // the first broadcast, and the median of the next ones
	call, callBesidePut time.Duration // the slowest call to all members during a broadcast, and during a put of that size to one of them
	joined              time.Duration // until the late members are live
	crossings           float64       // the copies of each version that have left the owner's site
	lost                int           // connections
}

// fleet is a shape's running nodes.
type fleet struct {
	shape
	t       *testing.T
	ctx     context.Context
	running []*actors.Node
	group   *group.Group
	data    rma.Ref
	version uint64
	handled chan uint64 // by the members that are not slow
}

func (s shape) run(t *testing.T) (o outcome) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		f := &fleet{shape: s, t: t, ctx: ctx, handled: make(chan uint64, 1000)}
		defer func() {
			cancel()
			for _, node := range f.running {
				_ = node.Shutdown(ctx) // it does not wait
				node.ActorSystem().Shutdown()
			}
			time.Sleep(2 * time.Minute)
		}()
		f.start()
		o = f.measure()
	})
	return o
}

// host returns the name of a NIC in the network. The nodes behind a line have one name, and so share its wire.
func (s shape) host(node, nic int) string {
	if s.down > 0 {
		return fmt.Sprint("site", s.nodes[node].site)
	}
	return fmt.Sprintf("node%d-nic%d", node, nic)
}

func (s shape) network() *railtest.Network {
	network := railtest.NewNetwork()
	for a, from := range s.nodes {
		for b, to := range s.nodes {
			for pair := range s.nics * s.nics {
				w, roundTrip := network.Wire(s.host(a, pair/s.nics), s.host(b, pair%s.nics)), s.distance[0]
				if from.site != to.site {
					roundTrip = s.distance[max(from.site, to.site)]
				}
				w.Delay(railtest.Both, roundTrip/2)
				if from.site < to.site {
					w.Slow(railtest.Forth, s.down)
					w.Slow(railtest.Back, s.up)
				}
				if a > 0 && b > 0 && from.zone != to.zone {
					w.BlackHole(railtest.Both)
				}
			}
		}
		for nic := 0; nic < s.nics && s.down == 0; nic++ {
			network.Limit(s.host(a, nic), from.send, from.receive)
		}
	}
	return network
}

// start returns when all but the late members are live.
func (f *fleet) start() {
	network, cfg := f.network(), group.Config{Kind: "worker"}
	silent := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	for i, p := range f.nodes {
		worker := group.NewStore(actors.PoolConfig{Limit: 3 * (f.size + 4096)}).Kind(actor.PropsFromFunc(func(c actor.Context) {
			switch m := c.Message().(type) {
			case *group.Version:
				if !p.slow {
					f.handled <- m.Number
				}
			case []byte:
				c.Respond(m)
			}
		}))
		settings := actors.Config{Transports: []rail.Kind{network.Kind()}, Secret: []byte("the same on all nodes"),
			Kinds: map[string]*actor.Props{"worker": worker}}
		for nic := range f.nics {
			settings.Rails = append(settings.Rails, rail.Binding{Kind: railtest.KindPipe, Address: fmt.Sprint(f.host(i, nic), ":", 7400+i)})
		}
		node, err := actors.Start(actors.NewSystem(silent), settings)
		require.NoError(f.t, err)
		f.running, cfg.Addresses = append(f.running, node), append(cfg.Addresses, node.Address())
	}
	cfg.Addresses, f.data = cfg.Addresses[1:len(f.nodes)-f.late], f.register(0)
	var err error
	f.group, err = group.Start(f.running[0], cfg)
	require.NoError(f.t, err)
	require.NoError(f.t, f.group.Wait(f.ctx, len(cfg.Addresses)))
	time.Sleep(time.Second)
}

func (f *fleet) register(node int) rma.Ref {
	region, err := f.running[node].Register(make([]byte, f.size), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(f.t, err)
	return f.running[node].Ref(region)
}

func (f *fleet) measure() (o outcome) {
	o.first = f.broadcast()
	before := f.crossed()
	var took [laterVersions]time.Duration
	for i := range took {
		took[i] = f.broadcast()
	}
	slices.Sort(took[:])
	o.usual, o.crossings = took[laterVersions/2], float64(f.crossed()-before)/float64(laterVersions*f.size)
	for _, node := range f.running {
		o.lost += int(node.Snapshot().Totals.Retired)
	}
	if f.kind == "even" {
		o.call = f.slowestCall(func() { f.broadcast() })
		to, data := f.register(1), make([]byte, f.size)
		o.callBesidePut = f.slowestCall(func() { require.NoError(f.t, f.running[0].Put(f.ctx, to, 0, data)) })
	}
	began := time.Now()
	for _, node := range f.running[len(f.nodes)-f.late:] {
		_, err := f.group.Add(node.Address())
		require.NoError(f.t, err)
	}
	if f.late > 0 {
		require.NoError(f.t, f.group.Wait(f.ctx, len(f.nodes)-1))
		o.joined = time.Since(began)
	}
	return o
}

// broadcast returns the time until each member that is not slow has handled a version.
func (f *fleet) broadcast() time.Duration {
	defer time.Sleep(time.Second)
	f.version++
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	began := time.Now()
	go f.group.Broadcast(ctx, nil, f.data) //nolint:errcheck // the members report when they have it
	for _, p := range f.nodes[1 : len(f.nodes)-f.late] {
		for number := uint64(0); !p.slow && number != f.version; {
			select {
			case number = <-f.handled:
			case <-ctx.Done():
				require.FailNow(f.t, "a broadcast hangs", "%v", f.shape)
			}
		}
	}
	return time.Since(began)
}

// crossed returns the bytes that the nodes of the owner's site have sent to other sites.
func (f *fleet) crossed() (bytes uint64) {
	site := make(map[string]int)
	for i, node := range f.running {
		site[node.Address()] = f.nodes[i].site
	}
	for _, node := range f.running {
		for _, peer := range node.Snapshot().Endpoints {
			for _, r := range peer.Rails {
				if site[node.Address()] == 0 && site[peer.Peer] > 0 {
					bytes += r.BytesOut
				}
			}
		}
	}
	return bytes
}

// slowestCall calls all members again and again while a load runs.
func (f *fleet) slowestCall(load func()) time.Duration {
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	result := make(chan time.Duration, 1)
	go func() {
		var slowest time.Duration
		for pause := max(f.copyTime()/20, 10*time.Millisecond); ctx.Err() == nil; time.Sleep(pause) {
			began := time.Now()
			if _, err := group.AskAll[[]byte](f.ctx, f.group, []byte{1}); err != nil {
				f.t.Error(err)
			}
			slowest = max(slowest, time.Since(began))
		}
		result <- slowest
	}()
	load()
	cancel()
	return <-result
}
