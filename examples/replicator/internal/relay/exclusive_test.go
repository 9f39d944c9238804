package relay

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// announce delivers the far node's list of clients to the primary.
func (r *rig) announce(t *testing.T) {
	list, err := r.far.clients.Outgoing()
	require.NoError(t, err)
	require.NoError(t, r.near.clients.Heard("far", list))
}

func TestSecondWriter(t *testing.T) {
	const step = 300 * time.Millisecond
	writeAgain := func(t *testing.T, _ *rig, s *Session) { require.NoError(t, <-write(t, s, "a")) }
	for name, c := range map[string]struct {
		listed    bool
		meanwhile func(*testing.T, *rig, *Session)
		refused   bool
		within    time.Duration
	}{
		"is refused at the holder's next write": {true, writeAgain, true, 2 * step},
		"is refused beside an idle holder":      {true, func(t *testing.T, r *rig, _ *Session) { r.announce(t) }, true, idleTime + 2*step},
		"is refused beside an older node":       {false, func(*testing.T, *rig, *Session) {}, true, streamTime + 2*step},
		"succeeds a holder on a silent node":    {true, func(*testing.T, *rig, *Session) {}, false, 3*time.Second + 2*step},
		"succeeds a holder that leaves":         {true, func(t *testing.T, r *rig, s *Session) { s.Close(); r.announce(t) }, false, 2 * step},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, true)
				holder, second := open(t, r.far, false), open(t, r.near, false)
				require.NoError(t, <-write(t, holder, "a"))
				if c.listed {
					r.announce(t)
				}
				began, done := time.Now(), write(t, second, "b")
				for time.Sleep(step); len(done) == 0; time.Sleep(step) {
					require.Less(t, time.Since(began), c.within)
					c.meanwhile(t, r, holder)
				}
				if err := <-done; !c.refused {
					require.NoError(t, err)
					return
				}
				holder.Close()
				require.ErrorIs(t, <-write(t, second, "b"), syscall.EPERM, "the refusal outlasts the holder")
				require.NotContains(t, r.written, "b")
			})
		})
	}
}
