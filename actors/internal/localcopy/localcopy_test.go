package localcopy

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

func registered(t *testing.T, memory []byte) *rma.Region {
	t.Helper()
	region, err := rma.NewTable(crand.Reader, 0).Register(memory, rma.RemoteRead|rma.RemoteWrite)
	require.NoError(t, err)
	return region
}

// scatter returns the starts of disjoint ranges of the sizes within total bytes, in a random order.
func scatter(rng *rand.Rand, sizes []int, total int) []int {
	for _, size := range sizes {
		total -= size
	}
	starts, at := make([]int, len(sizes)), 0
	for _, i := range rng.Perm(len(sizes)) {
		gap := rng.IntN(total/2+1) * rng.IntN(2)
		starts[i], total = at+gap, total-gap
		at = starts[i] + sizes[i]
	}
	return starts
}

func TestEveryPieceIsReadBeforeAnyIsWritten(t *testing.T) {
	rng, original := rand.New(rand.NewPCG(1, 2)), make([]byte, 8*chunk)
	_, _ = rand.NewChaCha8([32]byte{}).Read(original)
	for round := range 3000 {
		size := 64
		if round%60 < 2 {
			size = len(original)
		}
		memory, want := bytes.Clone(original[:size]), bytes.Clone(original[:size])
		kind, base := []rma.OpKind{rma.PutOp, rma.GetOp}[round%2], rng.IntN(size/8)
		region, sizes := registered(t, memory[base:]), make([]int, 1+rng.IntN(6))
		for i := range sizes {
			sizes[i] = 1 + rng.IntN((size-base)/len(sizes))
		}
		offsets, starts := scatter(rng, sizes, size-base), scatter(rng, sizes, size)
		var pieces []rma.Piece
		for i, n := range sizes {
			if kind == rma.PutOp {
				starts[i] = rng.IntN(size - n + 1) // sources may overlap each other
				copy(want[base+offsets[i]:], original[starts[i]:][:n])
			} else {
				copy(want[starts[i]:], original[base+offsets[i]:][:n])
			}
			pieces = append(pieces, rma.Piece{Offset: uint64(offsets[i]), Data: memory[starts[i]:][:n]})
		}
		pieces, err := rma.SortPieces(kind, region.Key(), pieces)
		require.NoError(t, err)
		require.NoError(t, Run(t.Context(), kind, region, pieces))
		require.True(t, bytes.Equal(want, memory), "%v of %v bytes at %v, offsets %v from %d", kind, sizes, starts, offsets, base)
	}
}

func TestShiftNeedsNoTemporaryBuffer(t *testing.T) {
	memory := make([]byte, 100)
	for _, put := range []bool{true, false} {
		for _, shift := range []int{-15, -1, 0, 1, 15} {
			x := transfer{put: put, region: registered(t, memory)}
			for at := 20; at < 70; at += 10 {
				x.pieces = append(x.pieces, rma.Piece{Offset: uint64(at), Data: memory[at+shift:][:10]})
			}
			_, conflicts := x.plan()
			require.Empty(t, conflicts, "put: %t, shift: %d", put, shift)
		}
	}
}

func TestFailedSwapWritesNothing(t *testing.T) {
	memory := []byte("ab")
	region, swap := registered(t, memory), []rma.Piece{{Data: memory[1:]}, {Offset: 1, Data: memory[:1]}}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	kinds := []rma.OpKind{rma.PutOp, rma.GetOp}
	for _, kind := range kinds {
		require.ErrorIs(t, Run(ended, kind, region, swap), rma.ErrCanceled)
	}
	require.NoError(t, region.Revoke())
	for _, kind := range kinds {
		require.ErrorIs(t, Run(t.Context(), kind, region, swap), rma.ErrRevoked)
	}
	require.Equal(t, "ab", string(memory))
}
