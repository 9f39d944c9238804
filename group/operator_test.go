package group_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/admin/problems"
	"railyard/group"
	"railyard/snapshot"
)

// states takes the events that have been reported.
func (w *world) states() (states []group.State) {
	for time.Sleep(time.Second); len(w.events) > 0; {
		states = append(states, (<-w.events).State)
	}
	return states
}

func TestACleanStopOfTheOwnersNodeRestartsNoMember(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(0, 1)
		w.states()
		require.NoError(t, w.Stop(0))
		require.Equal(t, []group.State{group.Removed, group.Removed}, w.states())
		require.ErrorIs(t, g.Err(), group.ErrStopped)
	})
}

func TestRestartingIsReportedOnceForEachFailure(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"stop":      func(w *world) { require.NoError(w.t, w.Stop(1)) },
		"crash":     func(w *world) { w.Kill(1) },
		"partition": func(w *world) { w.Partition(1) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(t *testing.T, w *world) {
				g := w.live(1)
				for range 2 {
					w.states()
					fault(w)
					time.Sleep(5 * time.Minute)
					w.Heal()
					w.Restart(1)
					require.NoError(t, g.Wait(w.within(time.Minute), 1))
					require.Equal(t, []group.State{group.Restarting, group.Live}, w.states())
				}
			})
		})
	}
}

func TestALongBroadcastIsNoProblemAndNoCallAtAnyNode(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		g := w.live(1, 2, 3)
		w.limit(4, 300_000)
		require.Greater(t, timed(func() { require.NoError(t, w.broadcast(g, 7, 3<<20)) }), 3*time.Second)
		for i := range 4 {
			s := w.Node(i).Snapshot()
			require.Empty(t, problems.Of(&s))
			require.Empty(t, s.Outcomes)
		}
	})
}

func TestTheCallsBeyondAQuorumCountAsCanceled(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		g := w.live(1, 2, 3)
		w.tell(g, 2, doSleep)
		for range 10 {
			must(group.AskQuorum[[]byte](t.Context(), g, 2, which))
		}
		_, err := group.AskAll[[]byte](w.within(time.Second), g, which)
		require.Error(t, err)
		require.Equal(t, []snapshot.Outcomes{{Answered: 22, Canceled: 10, Unknown: 1}}, w.Node(0).Snapshot().Outcomes)
	})
}
