package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// pausingContext calls pause when it is asked for its deadline, as a call does between its checks and its send.
type pausingContext struct {
	context.Context
	pause func()
}

func (c pausingContext) Deadline() (time.Time, bool) {
	c.pause()
	return c.Context.Deadline()
}

func TestCallWhoseSessionEndsJustBeforeItIsSentHasNotRun(t *testing.T) {
	for _, failFast := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			c := actorstest.New(t, 2, actorstest.Links(time.Millisecond, 0))
			to := serving(c.Node(1), respond)
			require.NoError(t, errorOf(c.Node(0).Ask(t.Context(), to, []byte{1})))
			var paused atomic.Bool
			var ctx context.Context = pausingContext{within(t, 5*time.Second), func() {
				if !paused.Swap(true) {
					require.NoError(t, c.Stop(1))
					time.Sleep(100 * time.Millisecond)
				}
			}}
			if failFast {
				ctx = actors.FailFast(ctx)
			}
			began := time.Now()
			requireNotRun(t, errorOf(c.Node(0).Ask(ctx, to, []byte{1})), rma.ErrNoRoute)
			require.Equal(t, failFast, time.Since(began) < time.Second)
		})
	}
}
