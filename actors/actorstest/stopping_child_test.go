package actorstest_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
)

// An actor that is stopping answers a Watch at once. Asking it again without a pause would keep the virtual time from passing.
func TestEndWaitsQuietlyForAParentThatIsStopping(t *testing.T) {
	stopped := false
	bubble.Test(t, func(t *testing.T) {
		root := actorstest.New(t, 1).Node(0).System.Root
		root.Stop(root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				c.Spawn(actor.PropsFromFunc(func(c actor.Context) {
					if _, ok := c.Message().(*actor.Stopped); ok {
						time.Sleep(time.Second)
					}
				}))
			case *actor.Stopped:
				stopped = true
			}
		})))
		time.Sleep(time.Millisecond)
	})
	require.True(t, stopped)
}
