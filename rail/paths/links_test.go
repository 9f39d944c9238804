package paths

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func stacked(ports ...string) Link {
	return Link{Ports: ports, Needed: ports, Lower: ports, Base: ports[0]}
}

func opaque(name string) Link {
	return Link{Ports: []string{name}, Needed: []string{name}, Unknown: []string{name}, Base: name}
}

// mirrored returns the topology as the peer has it, from a report.
func mirrored(t *testing.T, top *Topology) *Topology {
	report, err := (&Survey{Host: top.Local}).Encode(top.Remote.Addresses)
	require.NoError(t, err)
	heard, err := Decode(report)
	require.NoError(t, err)
	return &Topology{Local: top.Remote, Remote: heard.Host}
}

func (p Path) reversed() Path { return Path{Pair: Pair{p.Remote, p.Local}} }

func TestBothEndsCountPhysicalNICs(t *testing.T) {
	bond := Link{Ports: []string{"p0", "p1"}, Lower: []string{"lag", "p0", "p1"}, Base: "lag"}
	for name, c := range map[string]struct {
		links       map[string]Link
		independent int
		risk        Risk
	}{
		"two bridges":           {map[string]Link{"e0": stacked("p0"), "e1": stacked("p1")}, 2, Risk{Survived: true}},
		"a tunnel over the NIC": {map[string]Link{"e1": stacked("e0")}, 1, Risk{Critical: []string{"e0"}}},
		"a tunnel over both":    {map[string]Link{"e1": stacked("e0", "p1")}, 1, Risk{Critical: []string{"e0"}}},
		"two VLANs on a bond":   {map[string]Link{"e0": bond, "e1": bond}, 2, Risk{Survived: true}},
		"an unknown tunnel":     {map[string]Link{"e1": opaque("e1")}, 1, Risk{Unknown: []string{"e1"}}},
		"a bond beside it":      {map[string]Link{"e0": bond, "e1": opaque("e1")}, 2, Risk{Unknown: []string{"e1"}, Survived: true}},
	} {
		top := between("10.0.0.1/24 10.0.1.1/24", "10.0.0.2/24 10.0.1.2/24")
		top.Local.SetLinks(c.links)
		both := []Path{{Pair: top.pair(0, 0)}, {Pair: top.pair(1, 1)}}
		peer, reversed := mirrored(t, top), []Path{both[0].reversed(), both[1].reversed()}
		here, _ := top.Risks(both)
		_, there := peer.Risks(reversed)
		for _, risk := range []Risk{here, there} {
			require.ElementsMatch(t, c.risk.Critical, risk.Critical, name)
			require.ElementsMatch(t, c.risk.Unknown, risk.Unknown, name)
			require.Equal(t, c.risk.Survived, risk.Survived, name)
		}
		require.Equal(t, c.independent, top.Independent(both), name)
		require.Equal(t, c.independent, peer.Independent(reversed), name)
	}
}

func TestADrainCoversWhatRunsOverTheNIC(t *testing.T) {
	for drained, want := range map[string][4]bool{
		"e0": {true, true, false, true}, "e1": {false, true, false, true}, "p2": {false, false, true, true}, "e3": {false, false, false, true},
	} {
		top := between("10.0.0.1/24 10.0.1.1/24 10.0.2.1/24 10.0.3.1/24", "10.0.0.2/24 10.0.1.2/24 10.0.2.2/24 10.0.3.2/24")
		top.Local.SetLinks(map[string]Link{"e1": stacked("e0"), "e2": stacked("p2"), "e3": opaque("e3")})
		top.Local.MarkDrained(map[string]bool{drained: true})
		peer := mirrored(t, top)
		for i, is := range want {
			p := Path{Pair: top.pair(i, i)}
			require.Equal(t, Policy{Drained: is, Forced: is, Connections: 1}, top.Policy(p), "%s, path %d", drained, i)
			require.Equal(t, is, top.DependsOn(p, func(a Address) bool { return a.NIC == drained }), "%s, path %d", drained, i)
			require.Equal(t, is, peer.Policy(p.reversed()).Drained, "%s, path %d", drained, i)
		}
	}
}

func TestANICWithoutAnAddressIsDrained(t *testing.T) {
	top := between("10.255.0.1/32", "10.0.0.2/24 10.0.1.2/24")
	top.Local.Routes[top.pair(0, 0)], top.Local.Routes[top.pair(0, 1)] = Route{Egress: "p0"}, Route{Egress: "p1"}
	lo := stacked("p0", "p1")
	lo.Routed = true
	top.Local.SetLinks(map[string]Link{"e0": lo})
	both := []Path{{Pair: top.pair(0, 0)}, {Pair: top.pair(0, 1)}}
	require.Equal(t, 2, top.Independent(both))
	top.Local.MarkDrained(map[string]bool{"p0": false})
	peer := mirrored(t, top)
	require.True(t, peer.Remote.HasDrains())
	require.True(t, peer.Policy(both[0].reversed()).Drained)
	require.False(t, peer.Policy(both[1].reversed()).Drained)
}

// ring has a management network on e0, the cable between the two hosts on e1, and a cable to a third host on e2.
func ring(elsewhere Route) *Topology {
	return between("192.168.0.1/24 10.0.12.1/24 10.0.13.1/24", "192.168.0.2/24 10.0.12.2/24 10.0.23.2/24").route(func(_, to int) Route {
		return []Route{{Egress: "e0"}, {Egress: "e1"}, elsewhere}[to]
	})
}

func TestCablesToAThirdHostAreNoFault(t *testing.T) {
	verbs := ring(Route{})
	for _, h := range []*Host{&verbs.Local, &verbs.Remote} {
		clear(h.Routes)
		for i := range h.Addresses {
			h.Addresses[i].Kind = "verbs"
		}
	}
	for name, top := range map[string]*Topology{
		"no route": ring(Route{Unreachable: true}), "a default route": ring(Route{Egress: "e0"}), "RDMA": verbs,
	} {
		w := newWorld(top)
		cabled := func(p Path) bool { return p.Pair == top.pair(0, 0) || p.Pair == top.pair(1, 1) }
		w.works = cabled
		require.Equal(t, "0-0 1-1", w.run(time.Hour).String(), name)
		require.Len(t, w.started, 2, name)
		require.Zero(t, top.Fixes(w.up()), name)

		w.works = func(p Path) bool { return p.Pair == top.pair(0, 0) }
		require.Equal(t, "0-0 1-1!", w.run(time.Minute).String(), "%s: a broken cable is one", name)
		w.works = func(p Path) bool { return cabled(p) || p.Pair == top.pair(2, 2) }
		if name != "no route" {
			require.Equal(t, "0-0 1-1 2-2", w.run(time.Minute).String(), "%s: the third host forwards", name)
		}
	}
}

func TestNothingIsPrescribedForAnAddressThatBothHostsHave(t *testing.T) {
	for second, prescribes := range map[string]bool{"172.31.15.2/30": false, "172.31.16.2/30": true} {
		top := between("10.1.0.2/24 "+second, "10.2.0.2/24 10.2.1.2/24 172.31.15.2/30")
		top.Remote.Addresses[2].Secondary = true
		top.route(func(int, int) Route { return Route{Egress: "e0"} })
		require.Equal(t, prescribes, len(top.Fixes([]Path{{Pair: top.pair(0, 0)}}).Local) > 0, second)
	}
}

func TestARoutedPairThatNeverWorkedIsAFault(t *testing.T) {
	w := newWorld(withoutRules())
	w.works = func(p Path) bool { return p.Pair == w.pair(0, 0) }
	require.Equal(t, "0-0 1*-1*!", w.run(time.Minute).String())
}

func TestATunnelReceivesWhereItsUnderlayDoes(t *testing.T) {
	top := between("10.0.0.1/24 10.0.1.1/24 10.9.0.1/24", "10.0.0.2/24 10.0.1.2/24 10.9.0.2/24")
	top.Local.SetLinks(map[string]Link{"e2": stacked("e0")})
	for answered, want := range [][]string{{"e0"}, {"e0", "e1"}} {
		top.Remote.Routes[Path{Pair: top.pair(0, 0)}.reversed().Pair] = Route{Egress: "e0", NextHop: top.Local.Addresses[answered].MAC}
		local, _ := top.Uses(Path{Pair: top.pair(2, 2)})
		require.Equal(t, want, local.Ingress)
	}
}
