package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// faultsOf returns the kinds of finding of one check.
func (s sample) faultsOf(check func(*run)) (faults []Fault) {
	r := &run{Program: s.Program, h: s.History, index: newIndex(s.History)}
	check(r)
	for _, f := range r.found {
		faults = append(faults, f.Fault)
	}
	return faults
}

func TestMessageMustNotReachAStandby(t *testing.T) {
	s := newSample()
	require.Empty(t, s.faultsOf((*run).checkCarried))
	s.second().Strayed = 3 * sec
	require.Equal(t, []Fault{Strays}, s.faultsOf((*run).checkCarried))
}

func TestJobForASpawnedWorkerEndsWithItsSession(t *testing.T) {
	for reported, want := range map[time.Duration][]Fault{2*sec + ms: nil, 32 * sec: {Strays}} {
		s := newSample()
		s.end(program.ShutsDown)
		s.lose(reported)
		require.Empty(t, s.faultsOf((*run).checkCarried), "a message for a named actor may wait")
		s.Targets[0].Spawned = true
		require.Equal(t, want, s.faultsOf((*run).checkCarried), reported)
	}
}

func TestOtherClientDoesNotWaitForDecoding(t *testing.T) {
	for answered, want := range map[time.Duration][]Fault{2*sec + 4*ms: nil, 2*sec + 100*ms: {Harms}} {
		s := newSample()
		call := s.second()
		call.From, call.Op, call.Completed = program.Neighbor, program.Ask, answered
		require.Equal(t, want, s.faultsOf((*run).checkOtherClient), answered)
	}
}

func TestTerminatedPassesOnlyTheLastResults(t *testing.T) {
	for passed, want := range map[int][]Fault{3: nil, 4: {Overtakes}} {
		s := newSample()
		s.second().Parent = 0
		for range passed {
			result := s.add(2 * sec)
			result.Parent, result.Started = 0, 4*sec
		}
		notice := s.terminated(3 * sec)
		require.Equal(t, want, s.faultsOf(func(r *run) { r.checkResults(notice) }), passed)
	}
}

func TestHeapStaysWithinTheBudget(t *testing.T) {
	for heap, want := range map[int][]Fault{480 * program.MiB: nil, 500 * program.MiB: {Hoards}} {
		s := newSample()
		s.Heap = []history.HeapSample{{At: 3 * sec, Bytes: heap}}
		require.Equal(t, want, s.faultsOf((*run).checkBudget), heap)
	}
}
