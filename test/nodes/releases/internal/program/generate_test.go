package program

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The judge allows no failure for an outage, so a session must be able to survive each.
func TestOutagesAreShortAndApart(t *testing.T) {
	for seed := range uint64(2000) {
		var free time.Duration
		for _, o := range Generate(seed).Outages {
			require.Less(t, o.For, 30*time.Second, "seed %d", seed)
			require.GreaterOrEqual(t, o.From, free, "seed %d", seed)
			free = o.From + o.For + 8*time.Second
		}
	}
}

func TestProgramsCoverTheContract(t *testing.T) {
	const seeds = 500
	counts := make(map[string]int)
	for seed := range uint64(seeds) {
		p := Generate(seed)
		require.Equal(t, p, Generate(seed))
		relayLeaves := func(t Target) bool { return t.Behavior == Forwards && p.Nodes[t.Node].Fate == ShutsDown }
		for trait, has := range map[string]bool{
			"default limits": p.Scale == 1 && p.SendWait == 0, "SendWait": p.SendWait != 0, "rails": p.Rails > 1,
			"outage": len(p.Outages) > 0, "mixed": p.Mixed(), "timed": p.Timed,
			"relay that shuts down": slices.ContainsFunc(p.Targets, relayLeaves),
			"pausing actor":         slices.ContainsFunc(p.Targets, func(t Target) bool { return len(t.Pauses) > 1 }),
			"watch":                 slices.ContainsFunc(p.Flows, func(f Flow) bool { return f.Op == Watch }),
			"flush":                 slices.ContainsFunc(p.Flows, func(f Flow) bool { return f.Op.Flushes() }),
		} {
			if has {
				counts[trait]++
			}
		}
	}
	require.Len(t, counts, 10)
	for trait, n := range counts {
		require.Greater(t, n, seeds/20, trait)
	}
	require.Greater(t, counts["default limits"], seeds/2)
}
