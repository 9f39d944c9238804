package paths

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func asRDMA(t *Topology) *Topology {
	for _, h := range []*Host{&t.Local, &t.Remote} {
		for i := range h.Addresses {
			h.Addresses[i].Kind = "verbs"
		}
	}
	return t
}

// portsInOneSubnet has two RDMA ports at each host, whose IP packets all leave by the first unless they are pinned.
func portsInOneSubnet() *Topology {
	t := asRDMA(between("10.0.0.1/24 10.0.0.2/24", "10.0.0.3/24 10.0.0.4/24"))
	t.Remote.Addresses[1].PinnedPort = 9
	return t.route(func(from, _ int) Route { return Route{Egress: "e0", Pinnable: from == 1} })
}

func TestAnyRouteWillDoForRDMASetup(t *testing.T) {
	w := newWorld(portsInOneSubnet())
	w.works = func(p Path) bool { return !p.PinLocal && !p.PinRemote }
	require.Equal(t, "0-0 1-1", w.run(5*time.Second).String())
	require.Equal(t, 2, w.Independent(w.up()))

	probed := w.probed
	w.works = func(Path) bool { return true }
	require.Equal(t, "0-0 1-1", w.run(time.Minute).String(), "a better setup replaces no rail")
	require.Equal(t, probed, w.probed)
}

func TestRDMASetupPassesOnNoRoleAndNoDrain(t *testing.T) {
	top := portsInOneSubnet()
	top.Local.Addresses[0].Role = Standby
	top.Local.MarkDrained(map[string]bool{"e0": true})
	require.Equal(t, Policy{Connections: 1, RDMA: true}, top.Policy(Path{Pair: top.pair(1, 1)}))
	require.True(t, top.Policy(Path{Pair: top.pair(0, 0)}).Drained)
}

func TestNoSetupMisleadsTheARPCacheOfAWorkingPort(t *testing.T) {
	w := newWorld(portsInOneSubnet())
	w.Local.Addresses[1].WeakARP = true
	w.works = func(p Path) bool {
		require.False(t, p.Local == w.pair(1, 0).Local && !p.PinLocal, "%+v is dialed", p)
		return p.Remote == w.pair(0, 0).Remote
	}
	require.Equal(t, "0-0 1*-0 1*-1*!", w.run(time.Minute).String())
}

func TestProbesForAHeldRailSlowDown(t *testing.T) {
	for _, result := range []Result{Blocked, Reached} { // the latter is that of a peer which cannot test RDMA
		top := portsInOneSubnet()
		top.Local.Addresses = top.Local.Addresses[:1]
		rails := []Rail{{Pair: top.pair(0, 0), State: Up}, {Path: Path{top.pair(0, 1), false, true}, State: Down, Held: true}}
		var m Manager
		var last, gap time.Duration
		for now := time.Second; now < time.Minute; now += probeGap {
			for _, p := range m.Plan(now, top, rails).Probe {
				require.Equal(t, rails[1].Path, p)
				m.Probed(now, p, result)
				last, gap = now, now-last
			}
		}
		require.Equal(t, maxHeldRetry, gap)
	}
}

func TestOtherSubnetsAreTriedOnlyWhereThatIsHarmless(t *testing.T) {
	for _, c := range []struct{ probes, filtered, tried bool }{{true, false, true}, {true, true, false}, {false, false, false}} {
		w := newWorld(asRDMA(between("10.0.0.1/24 10.0.1.1/24", "10.0.0.2/24 10.0.1.2/24")).route(func(from, to int) Route {
			return Route{Egress: []string{"e0", "e1"}[to], Filtered: c.filtered && from != to}
		}))
		w.ProbesRDMA = c.probes
		w.works = func(p Path) bool { return p.Pair != w.pair(1, 1) }
		require.Equal(t, c.tried, w.run(time.Minute).probed > 0, "%+v", c)
	}
}

func TestADeadFirstRailDelaysNoOtherPort(t *testing.T) {
	w := newWorld(asRDMA(between("10.0.0.1/24", "10.0.0.2/24 10.0.1.2/24")))
	w.works = func(p Path) bool { return p.Pair == w.pair(0, 1) }
	require.Equal(t, "0-0! 0-1", w.run(dialGrace/2).String())
}

func TestPairsAcrossSubnetsDisplaceNoHealthyRail(t *testing.T) {
	top := asRDMA(between("10.0.0.1/24 10.0.1.1/24", "10.0.0.2/24 10.0.1.2/24"))
	rails := []Rail{
		{Pair: top.pair(0, 0), State: Up}, {Pair: top.pair(1, 1), State: Down, Held: true},
		{Pair: top.pair(0, 1), State: Up}, {Pair: top.pair(1, 0), State: Up},
	}
	m := Manager{ProbesRDMA: true}
	for now := time.Second; now < 10*time.Second; now += time.Second {
		require.NotContains(t, m.Plan(now, top, rails).Stop, rails[0].Path)
	}
}
