package grain

import (
	"strconv"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
)

// These tests cover the rules that need a coincidence which test/sim/cluster rarely finds.

func viewOf(t *testing.T, hosts ...string) *ownView {
	var members cluster.Members
	for _, host := range hosts {
		members = append(members, &cluster.Member{Id: host, Host: host, Port: 1, Kinds: []string{"other", "kind"}})
	}
	return newOwnView(t.Context(), &cluster.ClusterTopology{TopologyHash: cluster.TopologyHash(members), Members: members})
}

// grainOf returns a grain that has each of the owners in the view at the same index.
func grainOf(owners []string, views ...*ownView) *cluster.ClusterIdentity {
	for i := 0; ; i++ {
		id, fits := cluster.NewClusterIdentity(strconv.Itoa(i), "kind"), true
		for k, v := range views {
			fits = fits && v.owner(id) == owners[k]+":1"
		}
		if fits {
			return id
		}
	}
}

func TestAnswerForAnEarlierViewIsIgnored(t *testing.T) {
	c, first, second := claims{self: "anna:1"}, viewOf(t, "anna", "bert", "cleo"), viewOf(t, "anna", "bert")
	c.change(first)
	c.change(second)
	c.note(&answer{asked: first, member: "bert:1"})
	require.ErrorContains(t, c.obstacle(grainOf([]string{"anna"}, second)), "bert:1 has not answered")
}

func TestMemberThatCannotBeAskedHoldsUpAStart(t *testing.T) {
	c, own, theirs := claims{self: "anna:1"}, viewOf(t, "anna", "bert"), viewOf(t, "anna", "bert", "cleo")
	c.change(own)
	c.note(&answer{asked: own, member: "bert:1", claim: decodeClaim(encodeClaim(theirs.view))})
	require.ErrorContains(t, c.obstacle(grainOf([]string{"anna"}, theirs)), "bert:1 takes cleo:1 for a member")
}

// Only bert knows cleo, which is cut off and still has its lease.
func TestNoGrainMovesToAViewWithoutAQuorum(t *testing.T) {
	c := claims{self: "anna:1", quorum: 2}
	both, alone, theirs := viewOf(t, "anna", "bert"), viewOf(t, "anna"), viewOf(t, "anna", "bert", "cleo")
	c.change(both)
	c.note(&answer{asked: both, member: "bert:1", claim: decodeClaim(encodeClaim(theirs.view))})
	c.change(alone)
	require.ErrorContains(t, c.obstacle(grainOf([]string{"cleo"}, theirs)), "only 1 of the 2 members for a quorum")

	c.change(both)
	c.note(&answer{asked: both, member: "bert:1"})
	c.change(alone)
	require.NoError(t, c.obstacle(grainOf([]string{"anna"}, both)), "it has not moved since all confirmed a view")
	require.Error(t, c.obstacle(grainOf([]string{"bert"}, both)))
}

func TestGrainThatWasAwayMeanwhileNeedsAnswers(t *testing.T) {
	c, two, three := claims{self: "anna:1"}, viewOf(t, "anna", "bert"), viewOf(t, "anna", "bert", "cleo")
	stays, moves := grainOf([]string{"anna", "anna"}, two, three), grainOf([]string{"anna", "cleo"}, two, three)
	c.change(two)
	c.note(&answer{asked: two, member: "bert:1"})
	c.change(three)
	c.change(two)
	require.NoError(t, c.obstacle(stays))
	require.Error(t, c.obstacle(moves))
	for range maxViews {
		c.change(two)
	}
	require.Error(t, c.obstacle(moves), "also when that view has been forgotten")
}

func TestTooManyStoppingGrainsClaimAll(t *testing.T) {
	v := viewOf(t, "anna", "bert")
	bert := &placement{claims: claims{current: v}, stopping: make(map[*activation]bool)}
	for range 100 {
		bert.stopping[&activation{id: cluster.NewClusterIdentity(strings.Repeat("x", 1000), "kind")}] = true
	}
	claim := decodeClaim(bert.claim())
	require.Empty(t, claim.stopping)
	require.False(t, claim.confirms(v.view))
	c := claims{self: "anna:1"}
	c.change(v)
	c.note(&answer{asked: v, member: "bert:1", claim: claim})
	require.ErrorContains(t, c.obstacle(grainOf([]string{"anna"}, v)), "still stopping")
}
