package endpoint

import (
	"bytes"
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// After a panic, a connection writes the rest of its unfinished frames, including parts in a region, and then the goodbye. The stream is
// valid however many bytes each write takes.
func TestGoodbyeAfterPanicFollowsTheUnfinishedFrame(t *testing.T) {
	table := rma.NewTable(rand.Reader, 0)
	region, err := table.Register(bytes.Repeat([]byte{3}, 50), rma.RemoteRead)
	require.NoError(t, err)
	plan := func(out *rma.Gather) {
		out.Add(bytes.Repeat([]byte{1}, 64))
		out.Add(bytes.Repeat([]byte{2}, 10))
		out.AddPinned(region.Bytes(), region)
	}
	var whole rma.Gather
	plan(&whole)
	want := append(bytes.Join(whole.Bufs, nil), (&wire.Goodbye{}).Append(nil)...)
	for first := 1; first < whole.Size(); first += 7 {
		for _, step := range []int{1, 9, 1000} {
			var out rma.Gather
			plan(&out)
			l := &link{midFrame: true}
			got := append([]byte(nil), bytes.Join(out.Bufs, nil)[:first]...)
			l.goodbye.keepUnwritten(&out, first)
			for l.goodbye.fill(l, &out) {
				all := bytes.Join(out.Bufs, nil)
				n := min(step, len(all))
				got = append(got, all[:n]...)
				if l.midFrame = n < len(all); l.midFrame {
					l.goodbye.keepUnwritten(&out, n)
				}
			}
			require.Equal(t, want, got, "first %d, then %d", first, step)
		}
	}
}

// If the rest of the unfinished frame is unknown, no goodbye is sent, because the peer would read it as part of that frame.
func TestNoGoodbyeAfterPanicIfTheFrameCannotBeFinished(t *testing.T) {
	var out rma.Gather
	l := &link{midFrame: true} // it has no generation that could supply the rest
	require.False(t, l.goodbye.fill(l, &out))
	require.True(t, l.goodbye.failed)
	require.False(t, l.goodbye.fill(l, &out))
}

// A Placed frame without its RDMA write would make the peer deliver a put's notification before its bytes.
func TestFarewellOmitsFramesOfUnpostedRDMAWrites(t *testing.T) {
	var plan rma.Gather
	plan.Add([]byte("aaaa"))
	plan.Add([]byte("bbbbcccc"))
	plan.AddPlace(rma.Place{At: 0})
	plan.AddPlace(rma.Place{At: 8})
	for written, want := range map[int]string{0: "", 2: "aabbbb", 8: "", 9: "ccc"} {
		var f panicGoodbye
		f.keepUnwritten(&plan, written)
		got := ""
		for _, p := range f.left {
			got += string(p.b)
		}
		require.Equal(t, want, got, "after %d bytes", written)
	}
}
