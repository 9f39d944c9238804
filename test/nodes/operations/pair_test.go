package operations

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/internal/support/bubble"
	"railyard/rail"
	"railyard/rma"
)

// pair is two connected nodes. Node 0 has opened the session.
type pair struct {
	*actorstest.Cluster
	t     *testing.T
	peers [2]*endpoint.Endpoint
	// rounds counts each node's completed rounds of load.
	rounds [2]atomic.Int64
	// tlsPaths are the files of node 0, if it has TLS.
	tlsPaths actors.TLSPaths

	mu     sync.Mutex
	events []rail.Event
}

const (
	linkRate = 2 << 20
	putSize  = 128 << 10
	// settle is enough for a rail to reconnect and to pass its probation.
	settle = 6 * time.Second
)

func virtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { bubble.Test(t, test) })
}

// on changes the settings of one node.
func on(node int, change func(*actors.Config)) actorstest.Option {
	return actorstest.Configure(func(i int, c *actors.Config) {
		if i == node {
			change(c)
		}
	})
}

func newPair(t *testing.T, opts ...actorstest.Option) *pair { return pairAmong(t, 2, opts...) }

// pairAmong returns the first two of that many nodes.
func pairAmong(t *testing.T, nodes int, opts ...actorstest.Option) *pair {
	p := &pair{t: t}
	record := actorstest.Setup(func(n *actorstest.Node) {
		events := n.Events().Subscribe(t.Context())
		go func() {
			for e := range events {
				p.mu.Lock()
				p.events = append(p.events, e)
				p.mu.Unlock()
			}
		}()
	})
	p.Cluster = actorstest.New(t, nodes, append([]actorstest.Option{record, actorstest.Links(time.Millisecond, linkRate)}, opts...)...)
	for i := range p.peers {
		var err error
		p.peers[i], err = p.Node(i).Connect(t.Context(), p.Node(1-i).Address())
		require.NoError(t, err)
	}
	return p
}

func (p *pair) seen(kinds ...rail.EventKind) []rail.Event {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.events), func(e rail.Event) bool { return !slices.Contains(kinds, e.Kind) })
}

func (p *pair) failovers() []rail.Event {
	return p.seen(rail.RailSuspect, rail.RailDown, rail.RailRetired, rail.RailRejoined, rail.RailNeverUp, rail.RailGaveUp, rail.EndpointDown)
}

func (p *pair) region(node int) rma.Key {
	region, err := p.Node(node).Register(make([]byte, putSize), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(p.t, err)
	return region.Key()
}

// load runs verified puts, gets and messages in both directions until stop is called or the test ends.
func (p *pair) load() (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	for i, peer := range p.peers {
		key, next := p.region(1-i), int64(0)
		sink := p.Node(1 - i).PID(p.Node(1 - i).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if m, ok := c.Message().(*wrapperspb.Int64Value); ok {
				assert.Equal(p.t, next, m.Value)
				next++
			}
		})).Id)
		running.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
			defer cancel()
			for n, got := int64(0), make([]byte, putSize); !stopped.Load(); n++ {
				p.Node(i).System.Root.Send(sink, wrapperspb.Int64(n))
				data := bytes.Repeat([]byte{byte(n)}, putSize)
				if !assert.NoError(p.t, peer.Put(ctx, key, 0, data)) || !assert.NoError(p.t, peer.Get(ctx, key, 0, got)) {
					return
				}
				assert.True(p.t, bytes.Equal(data, got))
				p.rounds[i].Add(1)
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		running.Wait()
	}
	p.t.Cleanup(stop)
	return stop
}

// progresses requires that both nodes complete a round of load within a second.
func (p *pair) progresses() {
	p.t.Helper()
	before := [2]int64{p.rounds[0].Load(), p.rounds[1].Load()}
	time.Sleep(time.Second)
	require.Greater(p.t, p.rounds[0].Load(), before[0])
	require.Greater(p.t, p.rounds[1].Load(), before[1])
}

// rails returns the rails on one NIC of a node.
func (p *pair) rails(node, nic int) []rail.Status {
	return slices.DeleteFunc(p.peers[node].Rails(), func(r rail.Status) bool { return r.Local != p.Address(node, nic) })
}

// share returns the part of the next two seconds' traffic, in both directions, that a NIC carries.
func (p *pair) share(node, nic int) float64 {
	sum := func(rails []rail.Status) (n float64) {
		for _, r := range rails {
			n += float64(r.BytesIn + r.BytesOut)
		}
		return n
	}
	own, all := sum(p.rails(node, nic)), sum(p.peers[node].Rails())
	p.progresses()
	p.progresses()
	return (sum(p.rails(node, nic)) - own) / (sum(p.peers[node].Rails()) - all)
}

// The shares of a NIC with only heartbeats and probes, and of one with data.
const idleShare, busyShare = 0.03, 0.15
