package rma

import (
	"fmt"
	"math"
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
