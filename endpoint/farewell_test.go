package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// A Placed frame without its RDMA write would make the peer deliver a put's notification before its bytes.
func TestFarewellOmitsFramesOfUnpostedRDMAWrites(t *testing.T) {
	var plan rma.Gather
	plan.Add([]byte("aaaa"))
	plan.Add([]byte("bbbbcccc"))
	plan.AddPlace(rma.Place{At: 0})
	plan.AddPlace(rma.Place{At: 8})
	for written, want := range map[int]string{0: "", 2: "aabbbb", 8: "", 9: "ccc"} {
		var f farewell
		f.keep(&plan, written)
		got := ""
		for _, p := range f.left {
			got += string(p.b)
		}
		require.Equal(t, want, got, "after %d bytes", written)
	}
}
