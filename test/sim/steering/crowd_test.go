package steering

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

func TestGeneratedCrowds(t *testing.T) {
	skipIfTooSlow(t)
	for seed := range 2 * *testSeeds {
		s := steergen.NewCrowdSite(seed + 1)
		v := judgeCrowd(s, false)
		assert.Empty(t, v.missed, "%v\n%v", &v, s)
	}
}

// Beside so many, the reader's session takes some of its rails for slow, and must learn that they no longer are.
func TestAReaderGetsAllItsRailsBackFromARebuild(t *testing.T) {
	for _, back := range []bool{false, true} {
		s := siteOf(t, nics(4, 1, 40*us), 0, steergen.Load{Kind: steergen.Gets, Size: 256 << 10, Depth: 1, Back: back})
		for peer := range 12 {
			s.Loads = append(s.Loads, steergen.Load{Kind: steergen.Puts, Size: 256 << 10, Depth: 8, Peer: 1 + peer, Back: back, Background: true})
		}
		s.Name = steergen.Reader
		v := judgeCrowd(s, false)
		assert.Empty(t, v.missed, "%v\n%v", &v, s)
	}
}

// The Acks of 132 peers come in lumps, and the reader needs a second to recover from their queue.
func TestAReaderKeepsItsRateBesideAHundredPeers(t *testing.T) {
	skipIfTooSlow(t)
	assert.Empty(t, judgeCrowd(steergen.NewCrowdSite(20251), false).missed)
}

// Each client finds the others' queue on every rail, where a recall gains nothing.
func TestManyClientsFillSlowLinks(t *testing.T) {
	skipIfTooSlow(t)
	assert.Empty(t, judgeCrowd(steergen.NewCrowdSite(20288), false).missed)
}

// The first NIC is the only one that these sessions have measured, beside each other.
func TestDividedRepliesLeaveACrowdedNIC(t *testing.T) {
	skipIfTooSlow(t)
	assert.Empty(t, judgeCrowd(steergen.NewCrowdSite(10176), false).missed)
}

func TestManyClientsLeaveASlowNICAlone(t *testing.T) {
	for _, known := range []bool{false, true} {
		s := siteOf(t, slices.Concat(nics(2, 25, 30*us), nics(1, 1, 30*us), nics(2, 25, 30*us)), 0)
		for peer := range 16 {
			s.Loads = append(s.Loads, steergen.Load{Kind: steergen.Replies, Size: 16 << 10, Depth: 1, Peer: peer})
		}
		s.Name, s.HubAccepts, s.KnownSpeeds = steergen.Clients, true, known
		o := playCrowd(s, false)
		assert.Greater(t, slices.Min(slices.DeleteFunc(o.From, func(rate float64) bool { return rate == 0 })), 1.2*steergen.Gbit, "%v", s)
	}
}
