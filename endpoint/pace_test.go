package endpoint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// However often the peer tells new devices, it makes this side look the less often the more it does so.
func TestPaceBoundsWhatAPeerCanMakeUsDo(t *testing.T) {
	var p pace
	looks := 0
	for now := time.Duration(0); now < time.Hour; now += 10 * time.Millisecond {
		if p.wait(now) == 0 {
			p.took(now)
			looks++
		}
	}
	require.Less(t, looks, 250)
	require.Greater(t, looks, 200, "and it goes on")
	later := 2 * time.Hour
	require.Zero(t, p.wait(later))
	p.took(later)
	require.Equal(t, paceMin, p.wait(later), "who has been quiet is trusted again")
}
