package steering

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

func TestGeneratedUnevenSites(t *testing.T) {
	skipIfTooSlow(t)
	for seed := range 3 * *testSeeds {
		s := steergen.NewUnevenSite(seed + 1)
		v := judgeUneven(s, false)
		assert.Empty(t, v.missed, "%v\n%v", &v, s)
	}
}

func TestALoneTransferAvoidsANICThatKeepsPausing(t *testing.T) {
	for _, kind := range []steergen.Kind{steergen.Puts, steergen.Gets, steergen.Calls} {
		for _, count := range []int{2, 8} {
			s := siteOf(t, nics(count, 25, 30*us), 0, steergen.Load{Kind: kind, Size: 512 << 10, Depth: 1})
			s.Name = "pausing"
			s.Rails[1].Pause, s.Rails[1].PauseEvery = 5*ms, 25*ms
			assert.Greater(t, judgeUneven(s, false).ratios[fewerRails][0], aloneFloor, "%v", s)
		}
	}
}

func TestSlowerLinesDelayNoLonePut(t *testing.T) {
	rails := []steergen.Rail{steergen.NIC(10, 1400*us), steergen.NIC(1, 1400*us), steergen.NIC(5, 2900*us)}
	s := siteOf(t, rails, 0, steergen.Load{Kind: steergen.Puts, Size: 2780 << 10, Depth: 1})
	assert.Greater(t, judgeUneven(s, false).ratios[fewerRails][0], 0.95)
}
