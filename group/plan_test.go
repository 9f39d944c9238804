package group

import (
	"strconv"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
)

// membersOf returns members on n nodes, whose hosts have the ids "0", "1" and so on.
func membersOf(t *testing.T, n int) (members []*incarnation) {
	for i := range n {
		members = append(members, &incarnation{ctx: t.Context(), session: new(endpoint.Endpoint), host: actor.NewPID("", strconv.Itoa(i))})
	}
	return members
}

// chainOf returns a plan of three nodes.
func chainOf(t *testing.T) (p *plan, first, second *relay) {
	p = new(plan)
	p.start(0, 64<<20, membersOf(t, 3), new(plan))
	return p, p.order[0], p.order[1]
}

// next returns the plan of another version of the same size, for the same members.
func next(last *plan) *plan {
	var members []*incarnation
	for _, r := range last.order {
		members = append(members, r.members...)
	}
	p := new(plan)
	p.start(last.version, last.size, members, last)
	return p
}

func TestOnlySmallDataTakesATree(t *testing.T) {
	for size, tree := range map[int]bool{64 << 10: true, 64 << 20: false} {
		p := new(plan)
		p.start(0, size, membersOf(t, 20), new(plan))
		require.Equal(t, tree, p.fanOut > 1, size)
	}
}

func TestNoNodeFetchesFromAnIsolatedOne(t *testing.T) {
	p, _, second := chainOf(t)
	second.stalls = maxStalls
	require.Equal(t, "0", p.source(p.order[2].members[0]).ID)
}

func TestAnIsolatedNodeLeavesTheOriginToTheChain(t *testing.T) {
	p, first, _ := chainOf(t)
	last := p.order[2]
	last.stalls = maxStalls
	require.NotZero(t, p.source(last.members[0]))
	first.have = p.size
	require.Zero(t, p.source(last.members[0]))
}

func TestASuspectDoesNotWaitForALateMember(t *testing.T) {
	p, _, _ := chainOf(t)
	last := p.order[2]
	last.have = p.size / 2
	p.move(last, suspect)
	require.Equal(t, "2", p.place(membersOf(t, 4)[3]).ID)
	require.Equal(t, "1", p.source(last.members[0]).ID)
}

func TestANodeKeepsASourceWhoseReportIsOlderThanItsOwn(t *testing.T) {
	p, first, second := chainOf(t)
	require.Equal(t, "0", p.source(second.members[0]).ID)
	first.standing, second.standing, first.have, second.have = suspect, suspect, 1<<20, 2<<20
	require.Equal(t, "0", p.source(second.members[0]).ID)
}

func TestOnlyASlowNodeWaitsForALaggard(t *testing.T) {
	p, first, second := chainOf(t)
	first.standing, second.standing, second.have = suspect, suspect, 1<<20
	require.Zero(t, p.source(second.members[0]))
	second.standing = slow
	require.Equal(t, "0", p.source(second.members[0]).ID, "it would take the origin's bandwidth from the others")
}

func TestANodeWaitsForOneThatCatchesUpOnlyIfThatIsFaster(t *testing.T) {
	for have, waits := range map[int]bool{8 << 20: true, 48 << 20: false} {
		p, first, second := chainOf(t)
		first.standing = suspect
		first.prompt = true
		second.standing = suspect
		second.have = have
		require.Equal(t, waits, p.source(second.members[0]).ID == "0", have)
	}
}

func TestTheFirstSampleSwapsOnlyANodeThatIsFarFromItsEnd(t *testing.T) {
	for size, swapped := range map[int]bool{4 << 20: false, 8 << 20: true} {
		p, first, _ := chainOf(t)
		p.size, first.have = size, 300<<10
		p.measure(first.have, 1, first, p.origin.sampled.Add(p.patience))
		require.Equal(t, swapped, p.order[0] != first, size)
	}
}

func TestTheLastPieceOfALongCopyIsNoSample(t *testing.T) {
	p, first, _ := chainOf(t)
	p.origin.rate, first.have = 1e6, p.size
	p.measure(usualPiece, 1, first, p.origin.sampled.Add(time.Millisecond))
	require.InDelta(t, 1e6, p.origin.rate, 1)
}

func TestAFirstSampleOfAWholeWindowIsNotRaised(t *testing.T) {
	p, first, _ := chainOf(t)
	p.size, first.have = 8<<20, 620<<10
	p.measure(first.have, 1, first, p.origin.sampled.Add(p.patience))
	require.NotSame(t, first, p.order[0])
}

// Each reader's first report after a sample includes bytes from before it.
func TestTheLastPiecesOfSeveralReadersAreNoSample(t *testing.T) {
	p, first, _ := chainOf(t)
	p.size, p.origin.rate, first.have = 2<<20, 1e6, 2<<20
	p.measure(3<<20, 4, first, p.origin.sampled.Add(p.patience/2))
	require.InDelta(t, 1e6, p.origin.rate, 1)
}
