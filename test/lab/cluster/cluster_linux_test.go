//go:build !race

package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/internal/counters"
)

func TestDeploymentGoesUnnoticed(t *testing.T) {
	t.Run("short Awaits", func(t *testing.T) { require.Empty(t, deployUnnoticed(t, counters.Nested)) })
	t.Run("busy grains", func(t *testing.T) { // protoactor logs each retry of its Request
		require.NotContains(t, deployUnnoticed(t, counters.Busy), "railyard:")
	})
}

// deployUnnoticed returns the members' log.
func deployUnnoticed(t *testing.T, loaded int) string {
	s := newSite(t)
	s.startAll(loaded)
	s.requireUnnoticed("start")
	for i := range members {
		require.NoError(t, s.processes[i].Stop(t.Context()))
		s.restart(i)
	}
	s.requireUnnoticed("rolling restart")
	require.NoError(t, s.processes[0].Stop(t.Context()))
	time.Sleep(10 * time.Second)
	s.requireUnnoticed("leave")
	s.restart(0)
	time.Sleep(10 * time.Second)
	s.requireUnnoticed("join")
	return s.logged()
}

// A grain that blocks in a call to a lost member cannot stop in time, so these call only in Awaits.
func TestFiveMembersUnderFaults(t *testing.T) {
	s := newSite(t)
	s.startAll(counters.Awaiting)
	s.failSwitches()
	s.pauseBriefly()
	s.runClients(200)
	require.Less(t, s.killOne(1), 10*time.Second)
	s.partitionOne(3)
	s.pauseOne()
}

func (s *site) requireNoRemoval() {
	for i := range members {
		state := s.state(i)
		require.Equal(s.t, members, state.Answering)
		require.Zero(s.t, state.Failed)
		require.Zero(s.t, state.QuorumLosses)
	}
}

func (s *site) failSwitches() {
	for nic := range s.switches {
		for _, failed := range []bool{true, false} {
			time.Sleep(3 * time.Second)
			for i := range members {
				s.unplug(i, nic, failed)
			}
			time.Sleep(7 * time.Second)
		}
		s.requireUnnoticed(fmt.Sprint("switch ", nic, " fails silently for 10 s"))
	}
	s.requireNoRemoval()
	require.Contains(s.t, s.logged(), "rail failed", "the switches have not failed")
}

func (s *site) pauseBriefly() {
	require.NoError(s.t, s.processes[2].Pause())
	time.Sleep(2 * time.Second)
	require.NoError(s.t, s.processes[2].Resume())
	time.Sleep(10 * time.Second)
	s.requireUnnoticed("a member is stopped for 2 s")
	s.requireNoRemoval()
}

// runClients runs jobs that call a grain and exit.
func (s *site) runClients(count int) {
	for k := range count {
		p := s.run(k%members, 7401+k)
		s.command(p, sweepCommand, 1)
		require.NoError(s.t, p.Stop(s.t.Context()))
	}
	require.Zero(s.t, s.report(fmt.Sprint(count, " clients")).overlaps)
	s.requireNoRemoval()
}

// killOne returns how long it takes until all grains answer again.
func (s *site) killOne(i int) time.Duration {
	began := time.Now()
	s.processes[i].Kill()
	s.sweep((i + 1) % members)
	took := time.Since(began).Round(10 * time.Millisecond)
	s.restart(i)
	require.Zero(s.t, s.report(fmt.Sprint("all grains answer ", took, " after a kill")).overlaps)
	return took
}

func (s *site) partitionOne(i int) {
	s.unplug(i, 0, true)
	s.unplug(i, 1, true)
	s.sweep((i + 1) % members)
	s.unplug(i, 0, false)
	s.unplug(i, 1, false)
	s.awaitAll()
	s.sweep(i)
	require.Zero(s.t, s.report("a partition and its repair").overlaps)
}

// pauseOne causes overlaps, as the guide says. It relies on count, which notices an increment that overwrites another.
func (s *site) pauseOne() {
	s.sweep(2)
	resume := time.After(12 * time.Second)
	require.NoError(s.t, s.processes[2].Pause())
	s.sweep(0)
	<-resume
	require.NoError(s.t, s.processes[2].Resume())
	s.sweep(2)
	s.awaitAll()
	s.sweep(0)
	require.EqualValues(s.t, 1, s.state(2).QuorumLosses)
	require.Positive(s.t, s.report("a member is stopped for 12 s").overlaps, "the counters do not notice an overlap")
}

func TestAnotherClusterAtACrashedAddressAnswersNoCall(t *testing.T) {
	s, staging := newSite(t), t.TempDir()
	s.startAll(counters.Awaiting)
	s.processes[4].Kill()
	s.runWith("", settings{Index: 4, Store: staging, Stranger: true})
	s.report("before the stranger")
	time.Sleep(25 * time.Second)
	seen := s.report("beside the stranger")
	require.Greater(t, seen.calls, 10_000)
	require.Zero(t, seen.overlaps)
	started, err := os.ReadDir(staging)
	require.NoError(t, err)
	require.Empty(t, started, "the stranger has started grains")
}
