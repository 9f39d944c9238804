//go:build !race

package cluster

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/snapshot"
	"railyard/test/internal/counters"
)

// These clusters have a Quorum of 2, which is a majority only of three. So the voters must keep a larger one from splitting.

func TestClusterGrowsShrinksAndReplacesAHost(t *testing.T) {
	s := newSite(t)
	s.quorum, s.loaded = 2, counters.Awaiting
	s.grow(0, 1, 2)
	s.awaitVoters(0, 1, 2)
	s.grow(3)
	s.grow(4, 5, 6)
	s.awaitVoters(s.running()...)
	s.settle()
	s.requireUnnoticed("growth from three to seven")

	s.partition(0, 1, 2) // the founders, and all seeds
	s.awaitVoters(s.running()...)

	s.stop(6, 5, 4, 3)
	s.awaitVoters(0, 1, 2)
	s.settle()
	s.requireUnnoticed("shrinking to three")

	began := time.Now()
	s.vanish(2)
	s.await(0, "the removal", func(n snapshot.Node) bool { return n.Cluster.Members == 2 })
	took := time.Since(began).Round(10 * time.Millisecond)
	s.awaitVoters(0, 1)
	s.settle()
	require.Zero(t, s.report(fmt.Sprint("a host vanishes, and is removed after ", took)).overlaps)

	s.grow(7)
	s.awaitVoters(0, 1, 7)
	s.settle()
	s.requireUnnoticed("its replacement")
	s.roll("a restart beside a silent seed", "", 0, 1, 7)
	s.awaitVoters(0, 1, 7)
}

func TestPartitionsHalfwayThroughUpgradeAndRollback(t *testing.T) {
	s, earlier := newSite(t), buildEarlier(t)
	s.quorum, s.programs = 2, [hosts]string{earlier, earlier, earlier, earlier, earlier}
	s.startAll(counters.Awaiting)
	s.roll("a restart on the last release", earlier, s.running()...)

	s.roll("an upgrade", "", 0, 1)
	s.partition(0, 1)
	s.roll("an upgrade", "", 2, 3, 4)
	s.awaitVoters(s.running()...)
	s.roll("a restart on this code", "", s.running()...)
	s.awaitVoters(s.running()...)

	s.roll("a rollback", earlier, 0, 1)
	s.partition(0, 1)
	s.roll("a rollback", earlier, 2, 3, 4)
}

func TestTheWayBackFromAVanishedMajority(t *testing.T) {
	s, lost := newSite(t), []int{2, 3, 4}
	s.quorum, s.seeds, s.loaded = 2, []int{0, 1, 2, 3, 4}, counters.Awaiting
	s.start(0, 1, 2, 3, 4)
	s.awaitVoters(s.running()...)
	s.settle()
	s.requireUnnoticed("five members")

	s.vanish(lost...)
	for _, i := range s.running() {
		s.await(i, "the end of its quorum", func(n snapshot.Node) bool { return !n.Cluster.HasQuorum })
	}
	s.start(5, 6, 7)
	for _, i := range s.running() {
		s.await(i, "the others", func(n snapshot.Node) bool { return n.Cluster.Answering == 5 && len(n.MissingVoters) == len(lost) })
	}
	missing := fmt.Sprintf(`missing voters: (10\.1\.0\.[345]:7400(, )?){%d}`, len(lost))
	for i, failure := range s.tryEverywhere() {
		require.Regexp(t, missing+".*Seeds", failure)
		require.Regexp(t, fmt.Sprintf("node=%d .*%s", i, missing), s.logged())
	}
	seen := s.report("three new members beside the two")
	require.Len(t, seen.failures, seen.calls)

	s.stop(s.running()...)
	s.seeds = []int{0, 1}
	s.start(0, 1)
	s.awaitVoters(0, 1)
	s.settle()
	s.requireUnnoticed("a new start without the lost seeds")
}

// tryEverywhere makes one call from each member, and returns their errors. Such a call goes on trying for longer than any removal takes.
func (s *site) tryEverywhere() map[int]string {
	var calls sync.WaitGroup
	var mu sync.Mutex
	failures := make(map[int]string)
	for _, i := range s.running() {
		calls.Go(func() {
			failure, err := tryCommand.Call(s.t.Context(), s.processes[i], counters.Nested)
			assert.NoError(s.t, err)
			mu.Lock()
			defer mu.Unlock()
			failures[i] = failure
		})
	}
	calls.Wait()
	return failures
}
