package cell

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseUCX(t *testing.T) {
	const head = "a warning\niterations,50.0_percentile_lat,avg_lat,overall_lat,avg_bw,overall_bw,avg_mr,overall_mr\n"
	r, err := parseUCX(head+"  20,38.172,403587.659,112002.301,9.91,35.71,2,9\n", 4<<20)
	require.NoError(t, err)
	require.InEpsilon(t, 35.71*(1<<20)/1e6, r.MBps, 0.001, "UCX prints MiB/s")
	for _, bad := range []string{"", head, head + "1,2\n", head + "0,0,0,0,0,0,0,0\n"} {
		_, err := parseUCX(bad, 8)
		require.Error(t, err)
	}
}
