package main

import (
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

func TestMain(m *testing.M) {
	testenv.ServeMain(main)
	m.Run()
}

func TestTheDemoGetsExactSumsThroughEachFault(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	out, err := exec.CommandContext(t.Context(), testenv.Program(t), "-size", "4000004").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, 8, strings.Count(string(out), "have the exact sum"), "%s", out)
	require.Contains(t, string(out), "round 8: 3 members")
}

func withOwner(t *testing.T, count int, test func(*testing.T, *actorstest.Cluster, *owner)) {
	synctest.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 4, actorstest.Links(time.Millisecond, 1<<20), actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.JSONTypes, cfg.Kinds = messageTypes, map[string]*actor.Props{"member": memberKind()}
		}))
		o, err := newOwner(t.Context(), c.Node(0).Node, []string{c.Address(1, 0), c.Address(2, 0), c.Address(3, 0)}, count)
		require.NoError(t, err)
		test(t, c, o)
	})
}

// A round takes about 200 ms.
func TestARoundIsRepeatedWithoutAMemberThatFallsSilent(t *testing.T) {
	for _, after := range []time.Duration{0, 50 * time.Millisecond, 150 * time.Millisecond} {
		withOwner(t, 150_001, func(t *testing.T, c *actorstest.Cluster, o *owner) {
			time.AfterFunc(after, func() { c.Partition(2) })
			members, err := o.round(t.Context(), 1, func() {})
			require.NoError(t, err)
			require.Equal(t, 2, members)
		})
	}
}

func TestTheOwnerNoticesAWrongSum(t *testing.T) {
	withOwner(t, 2, func(t *testing.T, _ *actorstest.Cluster, o *owner) { // fewer values than members
		roster, err := o.enlist(t.Context(), 1)
		require.NoError(t, err)
		digests, err := o.allReduce(t.Context(), roster)
		require.NoError(t, err)
		require.NoError(t, o.check(1, roster, digests))
		require.ErrorIs(t, o.check(2, roster, digests), errWrongSum)
	})
}
