package actors_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
)

// The session's only rail connects while its NIC is drained. After a short drain, it still has that connection.
func TestSessionThatOpensDuringAForcedDrainWorksAfterIt(t *testing.T) {
	for _, drained := range []int{0, 1} {
		for _, lasts := range []time.Duration{300 * time.Millisecond, 900 * time.Millisecond, 3 * time.Second} {
			t.Run(fmt.Sprint("node ", drained, " for ", lasts), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := actorstest.New(t, 2, actorstest.Rails(1), actorstest.Links(linkDelay, 0))
					call := func(from, to int) error {
						return errorOf(c.Node(from).Ask(within(t, lasts+2*time.Second), serving(c.Node(to), respond), []byte{1}))
					}
					nic, answered := c.Address(drained, 0), make(chan error, 1)
					require.NoError(t, c.Node(drained).ForceDrain(t.Context(), nic))
					go func() { answered <- call(0, 1) }()
					time.Sleep(lasts)
					require.Empty(t, answered)
					require.NoError(t, c.Node(drained).Undrain(nic))
					require.NoError(t, <-answered)
					require.NoError(t, call(1, 0))
				})
			})
		}
	}
}
