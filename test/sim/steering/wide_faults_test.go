package steering

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

// railFault leaves some rails with a part of their rate. With none, they are silent.
type railFault struct {
	rails int
	rate  float64
}

// afterFault runs a site's load, and applies a fault to the rails from first on. It returns the longest transfer after that, and the share
// of the ideal rate that the load then settles at.
func afterFault(spec steergen.Site, fault railFault, first int) (stall time.Duration, share float64) {
	const settling, window = 250 * ms, 100 * ms
	l := spec.Loads[0]
	spec.Loads, spec.Rails = nil, slices.Clone(spec.Rails)
	s := newSite(spec, 0)
	for range l.Depth {
		transfer := s.hosts[0].transfer(l)
		s.hosts[0].repeat(func(done func()) {
			began := s.now
			transfer(func() {
				stall = max(stall, s.now-began)
				done()
			})
		})
	}
	s.runFor(spec.Idle)
	ratesAfter(s, 0, window)
	stall = 0
	for i := range fault.rails {
		id := (first + i) % len(s.planes)
		spec.Rails[id].Rate *= fault.rate
		if fault.rate == 0 {
			s.planes[id].Loss = 1
		} else {
			s.planes[id].Rate = spec.Rails[id].Rate
		}
	}
	rate := ratesAfter(s, settling, window)[0]
	spec.Loads = []steergen.Load{l}
	return stall, rate / idealRate(spec)
}

func TestALoneTransferSettlesOnWhatIsLeftOfEightRails(t *testing.T) {
	for _, fault := range []railFault{{1, 0}, {3, 0}, {7, 0}, {1, 0.1}} {
		for _, kind := range []steergen.Kind{steergen.Puts, steergen.Gets} {
			s := siteOf(t, nics(8, 25, 30*us), 0, steergen.Load{Kind: kind, Size: 4 << 20, Depth: 1})
			stall, share := afterFault(s, fault, 0)
			assert.Less(t, stall, 30*ms, "%v of %v", fault, kind)
			assert.Greater(t, share, closeFloor, "%v of %v", fault, kind)
		}
	}
}
