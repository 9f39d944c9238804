package actors

import (
	"runtime"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const sample = 1 << 20

// lies gives the address of memory that this does not keep.
func lies(mem []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(mem))) }

// withoutExpiry returns a pool that keeps its memory however many GC cycles a test needs.
func withoutExpiry() *reuse { return &reuse{watched: true} }

// collected has the collector go round until so much is kept.
func collected(t *testing.T, r *reuse, kept int) {
	t.Helper()
	require.Eventually(t, func() bool {
		runtime.GC()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.used = kept > 0 // or the next cycle gives it up
		return r.kept == kept
	}, 30*time.Second, time.Millisecond)
}

// TestMessageMemoryServesAgain: when nobody refers to any part of it any more, and only then.
func TestMessageMemoryServesAgain(t *testing.T) {
	r := withoutExpiry()
	mem := r.take(sample)
	assert.Len(t, mem, sample)
	at, part := lies(mem), mem[sample/2:][:1]
	part[0] = 7
	for range 5 {
		runtime.GC()
	}
	other := r.take(sample)
	assert.NotEqual(t, at, lies(other), "a part of it is in use")
	assert.Equal(t, byte(7), part[0])
	runtime.KeepAlive(part)
	runtime.KeepAlive(other)

	collected(t, r, 2*sample)
	first, second := r.take(sample), r.take(sample-100)
	assert.Contains(t, []uintptr{lies(first), lies(second)}, at)
	assert.Len(t, second, sample-100)
	assert.Equal(t, sample-100, cap(second), "an append must not reach what follows")
	assert.Equal(t, 2*sample, r.lent, "all of it comes back")
	runtime.KeepAlive(first)
	runtime.KeepAlive(second)
}

// TestMessageMemoryIsGivenUp where nothing large comes any more.
func TestMessageMemoryIsGivenUp(t *testing.T) {
	r := new(reuse)
	r.take(sample)
	collected(t, r, sample)
	collected(t, r, 0)
	assert.Zero(t, r.lent)
	assert.Empty(t, r.free)
}

// TestMessageMemoryIsBounded: what is above the bound is the heap's, and what does not fit makes room.
func TestMessageMemoryIsBounded(t *testing.T) {
	r := withoutExpiry()
	var used [][]byte
	for n := range 2 * mostReused / sample {
		used = append(used, r.take(sample))
		require.Equal(t, min((n+1)*sample, mostReused), r.lent)
	}
	runtime.KeepAlive(used)
	collected(t, r, mostReused)
	large := r.take(8 * sample)
	assert.Equal(t, mostReused-8*sample, r.kept)
	assert.Equal(t, 8*sample, r.lent)
	runtime.KeepAlive(large)
}
