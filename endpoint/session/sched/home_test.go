package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const gbit = 1e9 / 8

// homeOf returns the home of an idle session whose NICs have the given speeds at the peer, and the highest here.
func homeOf(turn int, speeds ...uint64) int {
	w := newNetwork(len(speeds))
	for i, l := range w.links {
		l.Speeds = [2]uint64{25 * gbit, speeds[i] * gbit}
	}
	w.Deal(turn, turn+1)
	w.run(300*ms, 0)
	return w.Home().ID
}

func TestSessionsAreDealtEvenlyOverTheFastestPaths(t *testing.T) {
	homes := func(speeds ...uint64) []int {
		counts := make([]int, len(speeds))
		for turn := range 12 {
			counts[homeOf(turn, speeds...)]++
		}
		return counts
	}
	assert.Equal(t, []int{3, 3, 3, 3}, homes(25, 25, 25, 25))
	assert.Equal(t, []int{0, 4, 4, 4}, homes(1, 25, 25, 25))
	assert.Equal(t, []int{4, 4, 0, 4}, homes(25, 25, 10, 25))
	assert.Equal(t, []int{12, 0, 0, 0}, homes(0, 0, 0, 0), "nothing shows that the others are as good")
}

func TestAFartherPathIsNotDealt(t *testing.T) {
	w := newNetwork(2)
	w.links[1].roundTrip *= 2
	for _, l := range w.links {
		l.Speeds = [2]uint64{25 * gbit, 25 * gbit}
	}
	w.Deal(1, 2)
	w.run(300*ms, 0)
	assert.Equal(t, 0, w.Home().ID)
}

func TestBusySessionsDivideTheProbes(t *testing.T) {
	probes := func(busy int) uint64 {
		w := newNetwork(2)
		w.Deal(0, busy)
		w.trickle(20*time.Second, w.links[1])
		_, padding := w.trickle(time.Minute, w.links[1])
		return padding
	}
	assert.Less(t, 2*probes(64), probes(1))
}

func TestBothEndsAreDealtTheSamePath(t *testing.T) {
	for _, ids := range [][]int{{0, 1, 2}, {0, 2, 1}} {
		var s Scheduler
		for _, id := range ids {
			p := s.Add(id, func() uint64 { return 0 })
			p.Up, p.Speeds = true, [2]uint64{25 * gbit, 25 * gbit}
			p.Joined(time.Second)
			p.Pinged(ms, 0)
		}
		s.Deal(1, 2)
		s.Review(time.Second, 0)
		assert.Equal(t, 1, s.Home().ID, "%v", ids)
	}
}

func TestOnlyASessionThatSharesItsNICsGoesRoundThem(t *testing.T) {
	s := &Scheduler{carriers: make([]*Path, 4)}
	firsts := func(parts ...int) (list []int) {
		for _, n := range parts {
			list = append(list, s.Advance(n))
		}
		return list
	}
	require.Equal(t, []int{0, 0}, firsts(2, 2))
	s.Deal(1, 2)
	require.Equal(t, []int{0, 2, 0, 1}, firsts(2, 3, 4, 2))
}
