package operations

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
)

// variant says which node has the setting under test.
type variant struct {
	node int
}

func variants(t *testing.T, test func(*testing.T, variant)) {
	list := []variant{{1}, {0}}
	if raced.On { // the detector makes these tests ten times slower
		list = list[:1]
	}
	for _, v := range list {
		virtual(t, fmt.Sprintf("%+v", v), func(t *testing.T) { test(t, v) })
	}
}

func (v variant) pair(t *testing.T, rails int, change func(*actors.Config)) *pair {
	return newPair(t, actorstest.Rails(rails), on(v.node, change))
}

func (v variant) requireNoFailover(p *pair) {
	p.t.Helper()
	require.Empty(p.t, p.failovers())
}

func TestStandbyTakesOverAndHandsBack(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	variants(t, func(t *testing.T, v variant) {
		p := v.pair(t, 3, func(c *actors.Config) { c.Rails[0].Role = rail.Standby })
		stop := p.load()
		require.Less(t, p.share(v.node, 0), idleShare, "although the session began on it")
		v.requireNoFailover(p)
		p.Cut(v.node, 1)
		require.Less(t, p.share(v.node, 0), idleShare)
		p.Cut(v.node, 2)
		require.Greater(t, p.share(v.node, 0), 0.9)
		stop()
		p.Heal()
		time.Sleep(settle)
		p.load()
		require.Less(t, p.share(v.node, 0), idleShare)
		require.Equal(t, rail.Standby, p.rails(v.node, 0)[0].Role)
	})
}

// With so short a backoff, a dial of the standby may be in progress at the cut.
func TestStandbyTakesOverRightAfterAFailedDial(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range uint64(5) {
		virtual(t, fmt.Sprint(seed), func(t *testing.T) {
			policy, err := supervision.Default(supervision.DefaultConfig{Base: time.Millisecond, ReachableMax: time.Millisecond},
				rand.NewPCG(seed, 0))
			require.NoError(t, err)
			p := newPair(t, actorstest.Rails(2), on(0, func(c *actors.Config) { c.Policy = policy }),
				on(1, func(c *actors.Config) { c.Rails[0].Role = rail.Standby }))
			p.load()
			p.Cut(1, 0)
			p.progresses()
			time.Sleep(settle)
			p.Heal()
			p.Cut(1, 1)
			time.Sleep(settle)
			p.progresses()
		})
	}
}

func TestContactOnlyNeverCarriesData(t *testing.T) {
	variants(t, func(t *testing.T, v variant) {
		p := v.pair(t, 2, func(c *actors.Config) { c.Rails[0].Role = rail.ContactOnly })
		stop := p.load()
		require.Less(t, p.share(v.node, 0), 0.001)
		stop()
		time.Sleep(settle)
		v.requireNoFailover(p)
		require.Equal(t, 1, p.peers[v.node].IndependentPaths())
		p.Cut(v.node, 1)
		require.ErrorIs(t, p.peers[0].Put(t.Context(), p.region(1), 0, []byte{1}), rma.ErrEndpointDown)
	})
}

func TestConnectFailsIfOnlyContactWorks(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		c := actorstest.New(t, 2, on(1, func(c *actors.Config) { c.Rails[0].Role = rail.ContactOnly }))
		c.Cut(1, 1)
		ctx, cancel := context.WithTimeout(t.Context(), settle)
		defer cancel()
		_, err := c.Node(0).Connect(ctx, c.Node(1).Address())
		require.ErrorIs(t, err, rma.ErrNoRoute)
	})
}

func TestDrainUnplugReplugUndrain(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	variants(t, func(t *testing.T, v variant) {
		p := v.pair(t, 2, func(c *actors.Config) {
			c.Rails[0].Connections = 2
			c.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
				return supervision.Directive{Action: supervision.Escalate} // maintenance must not reach the policy
			})
		})
		node, nic := p.Node(v.node), p.Address(v.node, 0)
		stop := p.load()
		require.Greater(t, p.share(v.node, 0), busyShare)
		require.NoError(t, node.Drain(t.Context(), nic))
		for _, r := range append(p.rails(0, 0), p.rails(1, 0)...) {
			require.True(t, r.Drained && r.BytesInFlight == 0, "%+v", r)
		}
		require.Less(t, p.share(v.node, 0), idleShare)
		require.NoError(t, node.Drain(t.Context(), nic), "a second time")
		p.Cut(v.node, 0)
		p.progresses()
		stop()
		p.Heal()
		require.NoError(t, node.Undrain(nic))
		time.Sleep(settle)
		p.load()
		require.Greater(t, p.share(v.node, 0), busyShare)
		v.requireNoFailover(p)
		require.Zero(t, p.rails(v.node, 0)[0].Restarts)
		require.Len(t, p.seen(rail.DeviceDrained, rail.DeviceUndrained), 3)
	})
}

func TestDrainOfTheLastPathNeedsForce(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	variants(t, func(t *testing.T, v variant) {
		p := v.pair(t, 2, func(*actors.Config) {})
		node, nic := p.Node(v.node), p.Address(v.node, 0)
		p.load()
		p.progresses()
		p.Cut(v.node, 1)
		p.progresses()
		require.ErrorIs(t, node.Drain(t.Context(), ""), rail.ErrUnknownNIC)
		require.ErrorIs(t, node.Undrain("eth9"), rail.ErrUnknownNIC)
		require.ErrorIs(t, node.Drain(t.Context(), nic), rail.ErrLastPath)
		require.False(t, node.Snapshot().NICs[0].Drained)
		require.NoError(t, node.ForceDrain(t.Context(), nic))
		time.Sleep(time.Second)
		before := p.peers[v.node].Stats()
		time.Sleep(time.Second)
		require.Equal(t, before, p.peers[v.node].Stats())
		require.NoError(t, node.Undrain(nic))
		time.Sleep(settle)
		p.progresses()
	})
}

func TestDrainedNICIsTheLastResort(t *testing.T) {
	variants(t, func(t *testing.T, v variant) {
		p := v.pair(t, 2, func(*actors.Config) {})
		p.load()
		p.progresses()
		require.NoError(t, p.Node(v.node).Drain(t.Context(), p.Address(v.node, 0)))
		p.Cut(v.node, 1)
		p.progresses()
	})
}

func TestOppositeDrainsDoNotBothSucceed(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t)
		p.load()
		p.progresses()
		var errs [2]error
		var both sync.WaitGroup
		for i := range errs {
			both.Go(func() { errs[i] = p.Node(i).Drain(t.Context(), p.Address(i, i)) })
		}
		both.Wait()
		require.NotEqual(t, [2]error{}, errs)
		for i, err := range errs {
			require.Equal(t, err == nil, p.Node(i).Snapshot().NICs[i].Drained)
		}
		p.progresses()
	})
}

func TestDrainHoldsForNewSessions(t *testing.T) {
	variants(t, func(t *testing.T, v variant) {
		p := newPair(t, actorstest.Setup(func(n *actorstest.Node) {
			if n.Index == v.node {
				require.NoError(t, n.Drain(t.Context(), n.Address()))
			}
		}))
		p.load()
		require.Less(t, p.share(v.node, 0), idleShare)
		v.requireNoFailover(p)
	})
}

func TestFailureAfterUndrainIsReported(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t)
		time.Sleep(time.Second)
		require.NoError(t, p.Node(0).Drain(t.Context(), p.Address(0, 1)))
		require.NoError(t, p.Node(0).Undrain(p.Address(0, 1)))
		time.Sleep(time.Second)
		p.Cut(0, 1)
		require.Len(t, p.seen(rail.RailDown), 2)
	})
}

func TestConnectionsCountAsOnePath(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	variants(t, func(t *testing.T, v variant) {
		p := v.pair(t, 2, func(c *actors.Config) { c.Rails[1].Connections = 4 })
		p.load()
		p.progresses()
		want := 4
		for i, peer := range p.peers {
			require.Len(t, p.rails(i, 1), want)
			require.Equal(t, 2, peer.IndependentPaths())
		}
		time.Sleep(settle) // the connections share a full link, so the losers may be redialed
		v.requireNoFailover(p)
		p.Cut(0, 0)
		p.progresses()
		require.Equal(t, 1, p.peers[0].IndependentPaths())
	})
}

func TestConnectionsAreLimitedWithAWarning(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, actorstest.Rails(4), on(1, func(c *actors.Config) {
			for i := range c.Rails {
				c.Rails[i].Connections = rail.MaxConnections
			}
		}))
		time.Sleep(time.Second)
		for nic := range 4 {
			require.Len(t, p.rails(0, nic), 14)
		}
		require.Len(t, p.seen(rail.DeviceWarning), 1)
	})
}
