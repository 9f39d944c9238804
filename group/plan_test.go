package group

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
)

// membersOf returns members on n nodes, whose hosts have the ids "0", "1" and so on.
func membersOf(n int) (members []*incarnation) {
	for i := range n {
		members = append(members, &incarnation{ctx: context.Background(), session: new(endpoint.Endpoint), relays: true,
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

func TestOnlyHostsThatCanRelayAreInATeam(t *testing.T) {
	members := membersOf(4)
	members[0].relays, members[1].target = false, 7
	p := newPlan(0, 1<<20, ranksOf(members), nil)
	members[1].target = 0
	role := p.roleOf(members[1], ranksOf(members))
	require.Empty(t, role.Team)
	require.Equal(t, []hostID{{ID: "2"}, {ID: "3"}}, role.Above)
}
