package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// The checks of outcomes prove something only if sessions end in every way with data in the network, and some of it arrives later.
func TestSessionsEndInEveryWayWithDataInFlight(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	for profile, verbs := range map[string]bool{"endings": false, "verbs-endings": true} {
		missing := map[error]bool{errShutdown: true, errGaveUp: true, errPeerLeft: true, errOutage: true, errRestarted: true,
			errForgotten: true, errReplaced: true, errBug: true, errUnreadable: true}
		var sum Counts
		done := func() bool {
			return len(missing) == 0 && min(sum.LatePuts, sum.LateMessages, sum.UnsentOps, sum.UnsentMessages) > 0
		}
		for seed := uint64(1); !done(); seed++ {
			require.Less(t, seed, uint64(1000), "%s: missing %v in %+v", profile, missing, sum)
			r := recipe{seed: seed, profile: profile, faults: allFaults}
			opt, err := r.options()
			require.NoError(t, err)
			w, failure := Play(opt)
			require.Nil(t, failure, r)
			sum.add(&w.Count)
			for s := range w.stranded {
				if s.verbs == verbs {
					delete(missing, s.cause)
				}
			}
		}
		t.Logf("%s needed %d seeds", profile, sum.Seeds)
	}
}

func TestPutThatFailedWithItsSessionMayNotWrite(t *testing.T) {
	_, a, b := quietWorld(t)
	a.ended, a.cause = true, errOutage
	writeAfter := func(err error, canceled bool) string {
		k := &work{app: a.app, kind: session.Put, canceled: canceled, slot: b.app.home.areas[0].reserve(100, true, 5)}
		k.outcome(err)
		k.finish()
		k.slot.mem()[0] ^= 1
		return broke(k.lateWriteCheck)
	}
	require.Contains(t, writeAfter(errOutage, false), "after it had failed")
	require.Contains(t, writeAfter(errOutage, true), "after Cancel had returned nil")
	require.Empty(t, writeAfter(rma.Unknown(errOutage), true))
}
