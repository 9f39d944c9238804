package actors_test

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/internal/stream"
	"railyard/internal/support/bubble"
)

// The time is virtual: on a busy machine, the first streams would fall idle before the last had their turn.
func TestFewStreamsHoldARingAtOnce(t *testing.T) {
	const window, limit = 64 << 10, 16
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Links(100*time.Microsecond, 0),
			actorstest.Configure(func(_ int, c *actors.Config) { c.StreamWindow = window }))
		a, b := c.Node(0), c.Node(1)
		l := listen(t, b, "bulk")
		var pairs [2 * limit][2]net.Conn
		for i := range pairs {
			pairs[i][0], pairs[i][1] = connect(t, a, b, l, "bulk")
		}
		for range 2 { // streams that fall idle free their places
			for _, p := range pairs {
				carry(t, p[0], p[1], 3*window)
			}
			assert.EqualValues(t, limit, b.Snapshot().Regions.Live, "the limit is reached")
			time.Sleep(3 * stream.RingIdle)
			assert.Zero(t, b.Snapshot().Regions.Live, "the rings are returned")
		}
	})
}
