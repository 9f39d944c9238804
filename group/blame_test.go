package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// inChain runs a test in virtual time, on a chain of three nodes that fetch 64 MiB from an origin with the given rate.
func inChain(t *testing.T, rate float64, test func(t *testing.T, p *plan, first, second, third *relay)) {
	synctest.Test(t, func(t *testing.T) {
		p, first, second := chainOf(t)
		p.origin.rate = rate
		for _, r := range p.order {
			p.source(r.members[0])
		}
		test(t, p, first, second, p.order[2])
	})
}

// receive reports the progress of a node that has received at a rate for some time.
func receive(p *plan, r *relay, rate float64, d time.Duration) {
	time.Sleep(d)
	p.observe(r.members[0], r.have+int(rate*d.Seconds()))
}

func TestASlowLinkIsBlamedBeforeTheCopyEnds(t *testing.T) {
	inChain(t, 10e6, func(t *testing.T, p *plan, first, second, third *relay) {
		first.have = p.size / 2
		receive(p, second, 1e6, 300*time.Millisecond)
		require.Equal(t, []*relay{first, second, third}, p.order, "a brief dip")
		receive(p, second, 1e6, 300*time.Millisecond)
		require.Equal(t, []*relay{first, third, second}, p.order)
		require.Greater(t, p.patience, minPatience, "moves that do not help must die down")
	})
}

func TestANodeIsNotBlamedForWaitingForItsSource(t *testing.T) {
	inChain(t, 10e6, func(t *testing.T, p *plan, first, second, _ *relay) {
		first.have = 1e6
		receive(p, second, 1e6, time.Second)
		require.Equal(t, fast, second.standing)
	})
}

func TestALinkIsNotBlamedWhileOnePieceIsInFlight(t *testing.T) {
	const rate = 100e3
	inChain(t, rate, func(t *testing.T, p *plan, first, second, _ *relay) {
		first.have = p.size / 2
		receive(p, second, 0, usualPiece*time.Second/rate)
		require.Equal(t, fast, second.standing)
	})
}

func TestTheReadersOfOneSourceShareItsRate(t *testing.T) {
	inChain(t, 10e6, func(t *testing.T, p *plan, first, second, third *relay) {
		first.have = p.size / 2
		third.source = first
		receive(p, second, 5e6, 3*time.Second)
		require.Equal(t, fast, second.standing)
	})
}

func TestAFastLinkClearsBothEndsBeforeTheCopyEnds(t *testing.T) {
	inChain(t, 10e6, func(t *testing.T, p *plan, first, second, _ *relay) {
		first.have = p.size / 2
		first.standing = suspect
		first.complaints = 1
		second.lags = 1
		receive(p, second, 10e6, time.Second)
		require.Equal(t, fast, first.standing)
		require.Zero(t, first.complaints)
		require.Zero(t, second.lags)
	})
}

func TestASlowFirstLinkLowersTheRateThatOthersMustReach(t *testing.T) {
	inChain(t, 10e6, func(t *testing.T, p *plan, first, _, _ *relay) {
		receive(p, first, 2e6, time.Second)
		require.Equal(t, slow, first.standing, "one low sample must not become the standard")
		require.InDelta(t, 5e6, p.origin.rate, 0.5e6)
	})
}

func TestALateCopyRaisesTheSlackForAWhile(t *testing.T) {
	inChain(t, 100e6, func(t *testing.T, p *plan, first, second, _ *relay) {
		p.size = 1 << 20
		first.have = p.size
		first.prompt = true
		time.Sleep(100 * time.Millisecond)
		p.observe(second.members[0], p.size)
		require.Equal(t, suspect, second.standing)
		p = next(p)
		require.Greater(t, p.slack, minSlack)
		for range 10 {
			p = next(p)
		}
		require.Equal(t, minSlack, p.slack)
	})
}

func TestTheNextPlanNoticesThatTheFirstNodeHasBecomeSlow(t *testing.T) {
	inChain(t, 100e6, func(t *testing.T, p *plan, _, _, _ *relay) {
		p.size = 1 << 20
		p = next(p)
		first := p.order[0]
		time.Sleep(100 * time.Millisecond)
		p.observe(first.members[0], p.size)
		require.Equal(t, slow, first.standing)
	})
}
