package rail

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// A connection with a long timeout of its own is suspected sooner if all its siblings are silent too, but never within two round trips.
func TestSilentSiblingsShareAShorterTimeout(t *testing.T) {
	const start = time.Second
	for name, c := range map[string]struct {
		siblings Siblings
		want     time.Duration
	}{
		"alone":             {want: 4*(100+4*50)*ms + 50*ms},
		"two":               {Siblings{Count: 2, SilentSince: start, RTT: 100 * ms, Bound: 200 * ms, MinRTT: ms}, 450 * ms},
		"sixteen":           {Siblings{Count: 16, SilentSince: start, RTT: 100 * ms, Bound: 200 * ms, MinRTT: ms}, 250 * ms},
		"one was heard":     {Siblings{Count: 8, SilentSince: start + 100*ms, RTT: 100 * ms, Bound: 200 * ms, MinRTT: ms}, 350 * ms},
		"on a long path":    {Siblings{Count: 8, SilentSince: start, RTT: 90 * ms, Bound: 100 * ms, MinRTT: 80 * ms}, 370 * ms},
		"never below Floor": {Siblings{Count: 8, SilentSince: start, RTT: ms, MinRTT: ms}, 120 * ms},
	} {
		h := NewHealth(HealthConfig{}, start)
		v := Vitals{RTT: 100 * ms, Jitter: 50 * ms, Overdue: start, OldestPing: start, Siblings: c.siblings}
		now := start
		for a := h.Assess(now, v); a.Verdict == Healthy; a = h.Assess(now, v) {
			now = a.Next
		}
		assert.Equal(t, c.want, now-start, name)
	}
}
