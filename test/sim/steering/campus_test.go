package steering

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

func meetsBounds(t *testing.T, seeds ...uint64) {
	skipIfTooSlow(t)
	for _, seed := range seeds {
		c := steergen.NewCampus(seed)
		v := judgeCampus(c)[0]
		assert.NotEmpty(t, v.bounds, "no bound applies to %v", c)
		assert.Empty(t, v.missed, "%v\n%v", &v, c)
	}
}

func TestSessionsThatShareSlowNICsResendLittle(t *testing.T) { meetsBounds(t, 17, 67, 163) }

func TestACopyToANeighborIgnoresASlowLine(t *testing.T) { meetsBounds(t, 20) }

// Once the NIC is silent, all of its connections have data in flight. Their calls are too rare to have measured a rate.
func TestAServerOfManyPeersLeavesASilentNICAtOnce(t *testing.T) {
	const peers, pause = 60, 30 * ms
	nic := steergen.NIC(1, 100*us)
	for _, known := range []bool{false, true} {
		host := steergen.Duplex{Out: nic, In: nic}
		c := newCampus(steergen.Campus{Hosts: slices.Repeat([]steergen.Duplex{host}, 1+peers), NICs: 2, Far: 1 + peers, Line: host,
			KnownSpeeds: known})
		for peer := range peers {
			c.connect(0, 1+peer)
		}
		c.runFor(300 * ms)
		var slowest time.Duration
		for peer := range peers {
			server := c.towards[[2]int{0, 1 + peer}]
			call := server.transfer(steergen.Load{Kind: steergen.Calls, Size: 32 << 10})
			c.after(pause*time.Duration(peer)/peers, func() {
				server.repeat(func(done func()) {
					began := c.now
					call(func() {
						slowest = max(slowest, c.now-began)
						c.after(pause, done)
					})
				})
			})
		}
		c.runFor(100 * ms)
		c.ports[0][0].forward.Loss, c.ports[0][0].back.Loss = 1, 1
		c.runFor(300 * ms)
		assert.InDelta(t, 12*ms, slowest, float64(4*ms), "known speeds: %v", known)
	}
}
