//go:build !race

// The gigabyte that this test sends takes too long under the race detector.

package actors_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

// After more busy actors than the session's table has names for, a stuck one still gets only its share.
func TestSharesOutlastTheNameTable(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	twoNodes(t, func(c *actors.Config) { c.Window = 6 * smallWindow }, func(t *testing.T, a, b *actorstest.Node) {
		var wrong atomic.Int64
		sink := serving(b, func(ctx actor.Context, m []byte) {
			if id := ctx.Sender().Id; string(m[:len(id)]) != id {
				wrong.Add(1)
			}
		})
		m := make([]byte, 15<<10) // large enough to intern its names at once
		for i := range 66000 {
			id := fmt.Sprint("sender", i, ".")
			copy(m, id)
			a.System.Root.RequestWithCustomSender(sink, m, a.PID(id))
		}
		time.Sleep(time.Second)
		require.Zero(t, wrong.Load())
		require.InDelta(t, 3*smallWindow, saturate(a, serving(b, stuck(t))), smallWindow/2)
	})
}
