package actors_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

// A sender that is ahead of the network pauses for at most 10 ms, so it still sends 100 messages a second.
// docs/reference/limits.md states these figures.
func TestKnownWeaknessASenderOutrunsALinkBelow100MessagesASecond(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const size = 8 << 10
	for perSecond, delay := range map[int]struct{ least, most time.Duration }{
		200: {0, time.Second},
		50:  {20 * time.Second, 25 * time.Second},
	} {
		t.Run(fmt.Sprint(perSecond, " messages a second"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2, actorstest.Rails(1), actorstest.Links(linkDelay, perSecond*size))
				sender, echo := c.Node(0), serving(c.Node(1), respond)
				sink := serving(c.Node(1), func(actor.Context, []byte) {})
				require.NoError(t, errorOf(sender.Ask(t.Context(), echo, []byte{1})))
				for start := time.Now(); time.Since(start) < 20*time.Second; {
					sender.System.Root.Send(sink, make([]byte, size))
				}

				start := time.Now()
				require.NoError(t, errorOf(sender.Ask(t.Context(), echo, []byte{1})))
				t.Log("the call took", time.Since(start))
				require.WithinRange(t, time.Now(), start.Add(delay.least), start.Add(delay.most))
			})
		})
	}
}
