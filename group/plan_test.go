package group

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
)

// membersOf returns members on n nodes, whose hosts have the ids "0", "1" and so on.
func membersOf(n int) (members []*incarnation) {
	for i := range n {
		members = append(members, &incarnation{ctx: context.Background(), session: new(endpoint.Endpoint),
			host: actor.NewPID("", strconv.Itoa(i))})
	}
	return members
}

func ranksOf(members []*incarnation) (ranks []*rank) {
	for _, in := range members {
		ranks = append(ranks, &rank{running: in})
	}
	return ranks
}

func TestEachPieceReachesEachNodeWhateverTheyFindLate(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, n := range []int{1, 2, 3, 16, 17, 50} {
		members := membersOf(n)
		for _, in := range members {
			in.roundTrip, in.maxPeers = time.Millisecond<<(3*random.IntN(3)), 5*random.IntN(4)
		}
		p, late := newPlan(0, 64<<20, ranksOf(members), nil), make([]map[hostID]bool, n)
		for i := range late {
			late[i] = make(map[hostID]bool)
			for _, other := range random.Perm(n)[:random.IntN(n+1)] {
				late[i][hostID{ID: strconv.Itoa(other)}] = true
			}
		}
		for piece := range 100 {
			for node := range n {
				var visited []int
				for at := node; at >= 0; {
					require.NotContains(t, visited, at, "nodes wait for each other")
					source := p.roleOf(members[at], nil).source(piece, late[at])
					require.False(t, late[at][source])
					visited = append(visited, at)
					at = slices.IndexFunc(members, func(in *incarnation) bool { return in.host.Id == source.ID })
				}
			}
		}
	}
}

func TestTheOriginSendsEachPieceOnceIfNodesAgreeWhoIsLate(t *testing.T) {
	members := membersOf(40)
	p := newPlan(0, 64<<20, ranksOf(members), nil)
	late := map[hostID]bool{{ID: "0"}: true, {ID: "3"}: true, {ID: "4"}: true}
	for piece := range 500 {
		readers := 0
		for _, in := range members {
			if !late[hostID{ID: in.host.Id}] && p.roleOf(in, nil).source(piece, late) == (hostID{}) {
				readers++
			}
		}
		require.Equal(t, 1, readers)
	}
}

func TestTeamsFollowTheGapsBetweenRoundTrips(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond
	for name, c := range map[string]struct {
		roundTrips []time.Duration
		teams      []string // the ids of each team's hosts
	}{
		"one site":         {[]time.Duration{30 * us, 400 * us, 50 * us, 500 * us}, []string{"0123"}},
		"one distant site": {[]time.Duration{40 * ms, 20 * ms, 41 * ms, 21 * ms}, []string{"0123"}},
		"two sites":        {[]time.Duration{2 * ms, 100 * us, 2 * ms, 100 * us}, []string{"13", "02"}},
		"three sites":      {[]time.Duration{80 * ms, 80 * ms, ms, ms, 9 * ms, 9 * ms}, []string{"23", "45", "01"}},
		"lone nodes":       {[]time.Duration{100 * us, 2 * ms, 2 * ms, 9 * ms, 30 * ms, 30 * ms, 90 * ms}, []string{"0123", "456"}},
	} {
		members := membersOf(len(c.roundTrips))
		for i, in := range members {
			in.roundTrip = c.roundTrips[i]
		}
		p := newPlan(0, 1<<20, ranksOf(members), nil)
		var teams []string
		for i, team := range p.teams {
			require.Equal(t, min(i-1, 0), team.above, name)
			teams = append(teams, idsOf(team.relays))
		}
		require.Equal(t, c.teams, teams, name)
	}
}

func idsOf(hosts []hostID) (ids string) {
	for _, host := range hosts {
		ids += host.ID
	}
	return ids
}

func TestOnlyOneTeamFetchesAcrossALine(t *testing.T) {
	members := membersOf(80)
	for _, in := range members[40:] {
		in.roundTrip = 10 * time.Millisecond
	}
	members[0].target, members[79].target = 7, 7
	p, crossing := newPlan(0, 64<<20, ranksOf(members), nil), 0
	members[0].target, members[79].target = 0, 0
	for _, in := range members {
		above := p.roleOf(in, ranksOf(members)).Above
		if slices.ContainsFunc(members, func(source *incarnation) bool {
			return slices.Contains(above, hostID{ID: source.host.Id}) && source.roundTrip != in.roundTrip
		}) {
			crossing++
		}
	}
	require.Equal(t, 39/3, crossing, "the two late nodes fetch at their own sites")
}

func TestOnlyHostsThatCanRelayAreInATeam(t *testing.T) {
	members := membersOf(4)
	members[0].host, members[1].target = nil, 7
	p := newPlan(0, 1<<20, ranksOf(members), nil)
	members[1].target = 0
	role := p.roleOf(members[1], ranksOf(members))
	require.Empty(t, role.Team)
	require.Equal(t, []hostID{{ID: "2"}, {ID: "3"}}, role.Above)
}

// peersIn returns the members with which each exchanges pieces.
func peersIn(p *plan, members []*incarnation) map[string]map[string]bool {
	peers := make(map[string]map[string]bool)
	for _, in := range members {
		peers[in.host.Id] = make(map[string]bool)
	}
	for _, in := range members {
		role := p.roleOf(in, nil)
		for piece := range maxTeam * maxTeam {
			if source := role.source(piece, nil).ID; source != "" {
				peers[in.host.Id][source], peers[source][in.host.Id] = true, true
			}
		}
	}
	return peers
}

func TestPlanFillsNoNodeAndChangesForNoLimitThatItFits(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for range 20 {
		members := membersOf(1 + random.IntN(70))
		sites := 1 + random.IntN(3)
		for _, in := range members {
			in.roundTrip = time.Millisecond << (3 * random.IntN(sites))
		}
		free := newPlan(0, 64<<20, ranksOf(members), nil)
		peers := peersIn(free, members)
		for _, in := range members {
			in.maxPeers = len(peers[in.host.Id]) + 2 // the owner and a client
		}
		require.Equal(t, free, newPlan(0, 64<<20, ranksOf(members), nil))

		for _, in := range members {
			in.maxPeers = 6 + random.IntN(40)
		}
		peers = peersIn(newPlan(0, 64<<20, ranksOf(members), nil), members)
		for _, in := range members {
			require.LessOrEqual(t, len(peers[in.host.Id])+2, in.maxPeers)
		}
	}
}

func TestALowMaxPeersLeavesNoNodeWithOnlyOneSource(t *testing.T) {
	for n := 5; n <= 40; n++ {
		members := membersOf(n)
		for _, in := range members {
			in.maxPeers = 5
		}
		p := newPlan(0, 64<<20, ranksOf(members), nil)
		for _, in := range members {
			role := p.roleOf(in, nil)
			require.NotEqual(t, role.source(0, nil), role.source(1, nil), "member %s of %d", in.host.Id, n)
		}
	}
}

func TestALateNodeBelowALowMaxPeersHasTwoSources(t *testing.T) {
	for n := 6; n <= 40; n++ {
		members := membersOf(n)
		for _, in := range members {
			in.maxPeers = 5
		}
		members[0].target = 7
		p := newPlan(0, 64<<20, ranksOf(members), nil)
		members[0].target = 0
		require.Len(t, p.roleOf(members[0], ranksOf(members)).Above, 2, "of %d members", n)
	}
}
