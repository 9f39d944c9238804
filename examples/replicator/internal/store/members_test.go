package store

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/testenv"
)

// play lets the power fail a number of times, at a member or at all of them at once, while a client writes; after each time all that was
// acknowledged has to be there. It tells what was wrong.
func (c *cluster) play(failures int) string {
	c.busy = true
	for range failures {
		c.until("a member is the primary", func() bool { return c.primary() != nil })
		victim := c.members[c.random.IntN(len(c.members))]
		if c.random.IntN(3) == 0 {
			victim = c.find(c.roster.Primary)
		}
		life := victim.lost
		victim.failAfter(c.random.IntN(150))
		c.until("the power fails", func() bool { return victim.lost > life })
		if c.random.IntN(4) == 0 {
			for _, m := range c.members {
				if m.core != nil {
					m.crash()
				}
			}
		}
		c.readBack()
	}
	c.busy = false
	c.until("all are in sync", c.inSync)
	if c.wrong == "" {
		c.readBack()
		c.same()
	}
	return c.wrong
}

// TestMembersLosePower: three members at level C, over stores on disks that drop and tear what is not synced. Whoever loses power, and
// whenever: each acknowledged write is there afterwards, and each block of 4 KiB is as one write left it. RAILYARD_FULL=1 makes it a
// thousand crashes.
func TestMembersLosePower(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	crashes := 20
	if os.Getenv("RAILYARD_FULL") != "" {
		crashes = 1000
	}
	sum, acked := map[string]int{}, 0
	for seed := uint64(1); sum["primary"]+sum["replica"] < crashes; seed++ {
		c := newCluster(seed, replica.LevelC)
		wrong := c.play(5)
		c.close()
		require.Empty(t, wrong, "seed %d", seed)
		for who, n := range c.crashes {
			sum[who] += n
		}
		acked += c.acked
	}
	require.Positive(t, sum["primary"])
	require.Positive(t, sum["replica"])
	t.Logf("%d crashes of primaries, %d of replicas, %d acknowledged writes, none lost", sum["primary"], sum["replica"], acked)
}

// TestMembersLosePowerIsNoticed: at level B, which does not wait for disks, the same test finds acknowledged writes that are lost.
func TestMembersLosePowerIsNoticed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	wrong := ""
	for seed := uint64(1); seed < 50 && wrong == ""; seed++ {
		c := newCluster(seed, replica.LevelB)
		wrong = c.play(5)
		c.close()
	}
	require.Contains(t, wrong, "an acknowledged write is lost")
}
