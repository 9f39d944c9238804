package group

import (
	"strconv"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint"
)

// chainOf returns a plan of three nodes, whose hosts have the ids "0" to "2".
func chainOf(t *testing.T) (p *plan, first, second *relay) {
	var members []*incarnation
	for i := range 3 {
		members = append(members, &incarnation{ctx: t.Context(), session: new(endpoint.Endpoint), host: actor.NewPID("", strconv.Itoa(i))})
	}
	p = new(plan)
	p.start(0, 64<<20, members, new(plan))
	return p, p.order[0], p.order[1]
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

func TestTheFirstSampleSwapsOnlyANodeThatIsFarFromItsEnd(t *testing.T) {
	for size, swapped := range map[int]bool{4 << 20: false, 8 << 20: true} {
		p, first, _ := chainOf(t)
		p.size, first.have = size, 300<<10
		p.measure(first.have, 1, first, p.sampled.Add(p.patience))
		require.Equal(t, swapped, p.order[0] != first, size)
	}
}

func TestTheLastPieceOfALongCopyIsNoSample(t *testing.T) {
	p, first, _ := chainOf(t)
	p.rate, first.have = 1e6, p.size
	p.measure(usualPiece, 1, first, p.sampled.Add(time.Millisecond))
	require.InDelta(t, 1e6, p.rate, 1)
}

func TestAFirstSampleOfAWholeWindowIsNotRaised(t *testing.T) {
	p, first, _ := chainOf(t)
	p.size, first.have = 8<<20, 620<<10
	p.measure(first.have, 1, first, p.sampled.Add(p.patience))
	require.NotSame(t, first, p.order[0])
}

// Each reader's first report after a sample includes bytes from before it.
func TestTheLastPiecesOfSeveralReadersAreNoSample(t *testing.T) {
	p, first, _ := chainOf(t)
	p.size, p.rate, first.have = 2<<20, 1e6, 2<<20
	p.measure(3<<20, 4, first, p.sampled.Add(p.patience/2))
	require.InDelta(t, 1e6, p.rate, 1)
}
