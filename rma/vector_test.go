package rma

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSortPieces(t *testing.T) {
	key, b := NewKey(KeyConfig{Len: 100}), []byte("0123456789")
	given := []Piece{{90, b}, {85, nil}, {80, b}}
	sorted, err := SortPieces(PutOp, key, given)
	require.NoError(t, err, "the pieces of a put may share their source")
	require.Equal(t, []Piece{{80, b}, {90, b}}, sorted)
	require.EqualValues(t, 90, given[0].Offset)
	require.NotContains(t, fmt.Sprintf("%+v", PutV{Pieces: given}), "Data")

	sorted, err = SortPieces(PutOp, NewKey(KeyConfig{Len: math.MaxUint64}), []Piece{{1 << 60, b}, {5, b}})
	require.NoError(t, err)
	require.Equal(t, []Piece{{5, b}, {1 << 60, b}}, sorted)

	for i, c := range []struct {
		pieces []Piece
		want   error
	}{
		{given, ErrOverlap},
		{[]Piece{{4, b[:5]}, {0, b[5:]}}, ErrOverlap},
		{[]Piece{{91, b}}, ErrBounds},
		{[]Piece{{101, nil}}, ErrBounds},
		{[]Piece{{math.MaxUint64, b}}, ErrBounds},
		{make([]Piece, MaxPieces+1), ErrTooLarge},
	} {
		_, err := SortPieces(GetOp, key, c.pieces)
		require.ErrorIs(t, err, c.want, "case %d", i)
	}
}

func TestManyPiecesAreSortedAtAnyStride(t *testing.T) {
	key, random := NewKey(KeyConfig{Len: math.MaxUint64}), rand.New(rand.NewPCG(1, 2))
	for _, count := range []int{minRadixSort - 1, minRadixSort, MaxPieces} {
		for _, stride := range []uint64{1, 4096, 1<<32 - 5, 1<<40 + 1} {
			data, want := make([]byte, count), make([]Piece, count)
			for i, at := range random.Perm(count) {
				want[i] = Piece{Offset: 3 + uint64(i)*stride, Data: data[at:][:1]}
			}
			given := slices.Clone(want)
			random.Shuffle(count, func(i, j int) { given[i], given[j] = given[j], given[i] })
			sorted, err := SortPieces(GetOp, key, given)
			require.NoError(t, err)
			require.True(t, slices.EqualFunc(want, sorted, func(a, b Piece) bool { return a.Offset == b.Offset && &a.Data[0] == &b.Data[0] }))

			given[0].Data = given[count/2].Data
			_, err = SortPieces(GetOp, key, given)
			require.ErrorIs(t, err, ErrOverlap)
			given[0].Offset = given[count/2].Offset
			_, err = SortPieces(PutOp, key, given)
			require.ErrorIs(t, err, ErrOverlap)
		}
	}
}
