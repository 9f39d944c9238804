//go:build guest

package verbs

import (
	"bytes"
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// answer has a region's bytes written behind a byte of the stream, and waits until they are taken.
func (r *carried) answer(t *testing.T, region *rma.Region) {
	t.Helper()
	var g rma.Gather
	g.Add([]byte{'<'})
	g.AddPinned(region.Bytes(), region)
	g.Add([]byte{'>'})
	want := r.link.wrote.Load() + int64(g.Size())
	r.link.mu.Lock()
	r.link.plan = &g
	r.link.mu.Unlock()
	r.Kick()
	require.Eventually(t, func() bool { return r.link.wrote.Load() == want }, patience, time.Millisecond)
}

// hears waits until so many bytes have been read in all, and gives them.
func (r *carried) hears(t *testing.T, n int) []byte {
	t.Helper()
	require.Eventually(t, func() bool { return r.link.got.Load() >= int64(n) }, patience, time.Millisecond)
	require.EqualValues(t, n, r.link.got.Load())
	return r.link.kept
}

// offeredRegion is a region that the peer's card may read: the first answer from it has been copied, and its registration is done.
func offeredRegion(t *testing.T, a, b *carried, size int) *rma.Region {
	t.Helper()
	region, err := rma.NewTable(rand.Reader, 1).Register(make([]byte, size), rma.RemoteRead)
	require.NoError(t, err)
	t.Cleanup(func() { _ = region.Revoke() }) // one test has revoked it
	_, _ = rand.Read(region.Bytes())
	a.answer(t, region)
	got := b.hears(t, size+2)
	require.True(t, bytes.Equal(region.Bytes(), got[1:size+1]))
	a.mustExpose(t, region)
	return region
}

// The peer's card reads an answer when its turn in the stream has come, from the memory itself: what its owner wrote until then is there.
func TestGuestAnAnswerIsRead(t *testing.T) {
	const size = 512 << 10 // goes out in one piece, also where it is sent
	a, b := pairOn(t, "10.77.0.1", "10.77.0.2")
	region := offeredRegion(t, a, b, size)
	for round := range 5 {
		b.link.reading.Lock()
		a.send(1)
		before := 1 + (round+1)*(size+2) + round
		require.Eventually(t, func() bool { return a.link.wrote.Load() == int64(before) }, patience, time.Millisecond)
		a.answer(t, region)
		_, _ = rand.Read(region.Bytes())
		b.link.reading.Unlock()
		got := b.hears(t, before+size+2)[before:]
		assert.Equal(t, "<>", string([]byte{got[0], got[size+1]}))
		require.True(t, bytes.Equal(region.Bytes(), got[1:size+1]), "round %d", round)
	}
	assert.Empty(t, a.lost)
	assert.Empty(t, b.lost)
}

// An owner that revokes a region gives none of it away any more, whatever it has offered.
func TestGuestARevokedAnswerIsRefused(t *testing.T) {
	const size = 512 << 10 // goes out in one piece, also where it is sent
	a, b := pairOn(t, "10.77.0.1", "10.77.0.2")
	region := offeredRegion(t, a, b, size)
	b.link.reading.Lock()
	a.send(1)
	require.Eventually(t, func() bool { return a.link.wrote.Load() == size+3 }, patience, time.Millisecond)
	a.answer(t, region)
	require.NoError(t, region.Revoke())
	b.link.reading.Unlock()
	require.ErrorIs(t, ended(t, b.lost, "that was to read"), rma.ErrAccess)
	_ = ended(t, a.lost, "whose region was revoked")
	assert.Equal(t, "<", string(b.hears(t, size+4)[size+3:]), "what stands before it has come")
}
