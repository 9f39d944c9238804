package paths

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (w *world) running() (list []Pair) {
	for _, r := range w.run(5 * time.Second).rails {
		list = append(list, r.Pair)
	}
	return list
}

func TestRolesPairLikeWithLike(t *testing.T) {
	top := between("10.0.0.1/24 10.0.0.2/24 10.0.0.3/24", "10.0.0.4/24 10.0.0.5/24 10.0.0.6/24")
	top.Local.Addresses[0].Role, top.Remote.Addresses[1].Role = Standby, Standby
	top.Local.Addresses[2].Role, top.Remote.Addresses[0].Role = ContactOnly, ContactOnly
	w := newWorld(top)
	require.ElementsMatch(t, []Pair{top.pair(0, 1), top.pair(1, 2)}, w.running())
	w.works = func(p Path) bool { return p.Pair == top.pair(2, 0) }
	require.NotContains(t, w.running(), top.pair(2, 0), "not even in an outage")
}

func TestUnnamedNICGetsNoRail(t *testing.T) {
	top := between("10.0.0.1/24", "10.0.0.2/24 192.168.0.2/24")
	top.Local.Routes[top.pair(0, 0)], top.Local.Routes[top.pair(0, 1)] = Route{Egress: "mgmt"}, Route{Egress: "mgmt"}
	require.False(t, top.Confinable(), "no named NIC has a route")
	require.Equal(t, []string{"mgmt"}, top.UnnamedEgress(Path{Pair: top.pair(0, 0)}))
	top.Local.Addresses[0].Down = true
	require.True(t, top.Confinable())
	top.Local.Addresses[0].Down, top.Local.Routes[top.pair(0, 0)] = false, Route{Egress: "e0"}
	require.True(t, top.Confinable())
	top.Remote.Addresses = append(top.Remote.Addresses, Address{Kind: "tcp", Address: "name:1", Secondary: true})
	top.Forbid(true)
	w := newWorld(top)
	require.Equal(t, []Pair{top.pair(0, 0)}, w.running())
	w.works = func(p Path) bool { return p.Pair != top.pair(0, 0) }
	require.Equal(t, []Pair{top.pair(0, 0)}, w.running())
}

// The second address sends on the first one's NIC unless it is pinned. The peer learns all that from the report.
func TestPolicyFollowsTheEgressAtBothEnds(t *testing.T) {
	for _, want := range []Policy{{Role: Standby}, {Drained: true}, {Forbidden: true, ForbiddenHere: true}} {
		t.Run(fmt.Sprintf("%+v", want), func(t *testing.T) {
			top := withoutRules()
			first := &top.Local.Addresses[0]
			if first.Role, first.Drained = want.Role, want.Drained; want.Forbidden {
				first.Role = ContactOnly
			}
			top.Local.Addresses[1].Connections, want.Connections = 4, 4
			top.Forbid(false)
			pair := top.pair(1, 1)
			require.Equal(t, want, top.Policy(Path{Pair: pair}))
			require.Equal(t, Policy{Connections: 4}, top.Policy(Path{Pair: pair, PinLocal: true}))

			report, err := (&Survey{Host: top.Local}).Encode(top.Remote.Addresses)
			require.NoError(t, err)
			heard, err := Decode(report)
			require.NoError(t, err)
			want.ForbiddenHere = false
			require.Equal(t, want, (&Topology{Local: top.Remote, Remote: heard.Host}).Policy(Path{Pair: Pair{pair.Remote, pair.Local}}))
		})
	}
}

func TestStraggler(t *testing.T) {
	// redials returns the seconds at which the second sibling is redialed. Figures are MB a second; the first can carry 100.
	redials := func(firstSends, sends uint64, rate float64, ready bool) (at []uint64) {
		list := []*Sibling{{}, {}}
		for second := uint64(1); second <= 30; second++ {
			list[0].Sample(second*firstSends*1e6, 100e6, true)
			list[1].Sample(second*sends*1e6, rate*1e6, ready)
			if i := Straggler(list); i >= 0 {
				require.Equal(t, 1, i)
				at = append(at, second)
			}
		}
		return at
	}
	require.Equal(t, []uint64{3, 9, 21}, redials(100, 10, 10, true))
	require.Empty(t, redials(100, 50, 50, true), "not much slower")
	require.Empty(t, redials(100, 0, 100, true), "only unused")
	require.Equal(t, []uint64{3, 9, 21}, redials(100, 0, 0, true), "set aside")
	require.Empty(t, redials(100, 1, 10, true), "only probed")
	require.Empty(t, redials(5, 0, 10, true), "light load")
	require.Empty(t, redials(100, 10, 10, false), "in probation")
}

func TestTheRouteOfRDMASetupRestrictsNoData(t *testing.T) {
	top := between("10.0.0.1/24", "10.0.0.2/24")
	top.Local.Addresses[0].Kind, top.Remote.Addresses[0].Kind = "verbs", "verbs"
	p := Path{Pair: top.pair(0, 0)}
	top.Local.Routes[p.Pair] = Route{Egress: "e0"}
	require.False(t, top.Confinable(), "TCP rails may still need a tunnel")
	top.Local.Routes[p.Pair] = Route{Egress: "mgmt"}
	top.Forbid(true)
	require.Empty(t, top.UnnamedEgress(p))
	require.Equal(t, []Pair{p.Pair}, newWorld(top).running())
}
