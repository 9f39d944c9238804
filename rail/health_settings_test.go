package rail

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// beatsIn returns how many heartbeats the lane sends within d, after the first.
func (l *healthSim) beatsIn(d time.Duration) int {
	l.until(l.now + d)
	return len(l.beats) - 1
}

// untilSuspect puts load on a lane that is cut, and returns the milliseconds until it is suspect.
func (l *healthSim) untilSuspect() int {
	start := l.now
	if l.busy = true; l.inFlight == 0 {
		l.cut = start
	}
	l.until(start + time.Minute)
	return int((l.suspects[0] - start) / ms)
}

// lateBy delays the check that is due when the default timeout expires.
func (l *healthSim) lateBy(d time.Duration) *healthSim {
	at := l.now + 120*ms
	l.delay = func(due time.Duration) time.Duration {
		if due == at {
			return d
		}
		return 0
	}
	return l
}

func TestEachHealthSettingHasItsEffect(t *testing.T) {
	for name, c := range map[string]struct {
		cfg              HealthConfig
		observe          func(*healthSim) int
		standard, custom int
	}{
		"Beat":     {HealthConfig{Beat: 20 * ms}, func(l *healthSim) int { l.busy = true; return l.beatsIn(time.Second) }, 20, 50},
		"IdleBeat": {HealthConfig{IdleBeat: 4 * time.Second}, func(l *healthSim) int { return l.beatsIn(time.Minute) }, 60, 15},
		"ProcessBeat": {HealthConfig{ProcessBeat: 5 * time.Second},
			func(l *healthSim) int { l.health.keepalive = true; return l.beatsIn(time.Minute) }, 4, 12},
		"Floor": {HealthConfig{Floor: 700 * ms}, (*healthSim).untilSuspect, 120, 700},
		"Ceiling": {HealthConfig{Ceiling: 3 * time.Second},
			func(l *healthSim) int { l.measured = time.Second; return l.untilSuspect() }, 2000, 3000},
		"Unmeasured": {HealthConfig{Unmeasured: 900 * ms}, func(l *healthSim) int {
			l.measured, l.trip = 0, func(time.Duration) time.Duration { return ms }
			return l.untilSuspect()
		}, 500, 900},
		"Stall": {HealthConfig{Stall: 10}, func(l *healthSim) int { l.inFlight = 1; return l.untilSuspect() }, 4 * 120, 10 * 120},
		"Glance": {HealthConfig{Glance: 30 * ms},
			func(l *healthSim) int { return l.lateBy(20 * ms).untilSuspect() }, 120 + 20 + 10, 120 + 20},
		"Late": {HealthConfig{Late: 80 * ms},
			func(l *healthSim) int { return l.lateBy(60 * ms).untilSuspect() }, 120 + 60 + 120, 120 + 60 + 10},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.standard, c.observe(newHealthSim(ms)), "by default")
			l := newHealthSim(ms)
			l.health = NewHealth(c.cfg, l.now)
			require.Equal(t, c.custom, c.observe(l))
		})
	}
}
