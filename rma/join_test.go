package rma

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/wire"
)

func TestSubregionSharesMemoryButNotItsKey(t *testing.T) {
	table, parent := registered(t, 8, allRights)
	sub, err := parent.Sub(2, 4, allRights)
	require.NoError(t, err)
	require.True(t, sub.Write(1, []byte("abc")))
	require.False(t, sub.Write(2, []byte("xyz")), "the parent's memory goes on, but the subregion ends")
	require.Equal(t, "\x00\x00\x00abc\x00\x00", string(parent.Bytes()))

	nested, err := sub.Sub(1, 1, allRights)
	require.NoError(t, err)
	require.Same(t, parent, nested.Parent())

	require.NoError(t, sub.Revoke())
	_, code := table.Check(claimOn(sub))
	require.Equal(t, wire.CodeRevoked, code)
	require.True(t, parent.Write(2, []byte("z")))

	_, err = parent.Sub(6, 3, allRights)
	require.ErrorIs(t, err, ErrBounds)
}

func TestJoinedRegionAddressesItsBlocksEndToEnd(t *testing.T) {
	_, parent := registered(t, 12, allRights)
	joined, err := parent.Join([]uint64{8, 0}, 4, allRights)
	require.NoError(t, err)
	require.EqualValues(t, 8, joined.Len())
	require.Nil(t, joined.Bytes())
	require.False(t, joined.Write(3, []byte("xy")), "it crosses from one block into the next")

	pieces, err := SortPieces(PutOp, joined.Key(), []Piece{{Offset: 1, Data: []byte("abcdef")}})
	require.NoError(t, err)
	require.Equal(t, []Piece{{Offset: 1, Data: []byte("abc")}, {Offset: 4, Data: []byte("def")}}, pieces)
	for _, p := range pieces {
		require.True(t, joined.Write(p.Offset, p.Data))
	}
	require.Equal(t, "def\x00\x00\x00\x00\x00\x00abc", string(parent.Bytes()))
}

func TestJoinOfOneBlockIsContiguous(t *testing.T) {
	_, parent := registered(t, 8, allRights)
	joined, err := parent.Join([]uint64{4}, 4, allRights)
	require.NoError(t, err)
	require.True(t, parent.Write(4, []byte("abcd")))
	require.Equal(t, "abcd", string(joined.Bytes()))
}

func TestJoinRefusesBadBlocks(t *testing.T) {
	table, parent := registered(t, 12, allRights)
	for name, c := range map[string]struct {
		offsets []uint64
		length  uint64
		want    error
	}{
		"no block":       {nil, 4, ErrEmptyRegion},
		"empty blocks":   {[]uint64{0, 4}, 0, ErrEmptyRegion},
		"beyond the end": {[]uint64{0, 9}, 4, ErrBounds},
		"overlapping":    {[]uint64{3, 8, 0}, 4, ErrOverlap},
		"too many":       {make([]uint64, MaxPieces+1), 1, ErrTooLarge},
	} {
		_, err := parent.Join(c.offsets, c.length, allRights)
		require.ErrorIs(t, err, c.want, name)
	}
	require.Equal(t, 1, table.Live())
}

func TestPiecesAreCountedAfterCuttingAtBlocks(t *testing.T) {
	_, parent := registered(t, 2*MaxPieces, allRights)
	offsets := make([]uint64, MaxPieces)
	for i := range offsets {
		offsets[i] = uint64(2 * i)
	}
	joined, err := parent.Join(offsets, 2, allRights)
	require.NoError(t, err)
	data := make([]byte, joined.Len())

	pieces, err := SortPieces(PutOp, joined.Key(), []Piece{{Data: data}})
	require.NoError(t, err)
	require.Len(t, pieces, MaxPieces)
	_, err = SortPieces(PutOp, joined.Key(), []Piece{{Data: data[:1]}, {Offset: 1, Data: data[1:]}})
	require.ErrorIs(t, err, ErrTooLarge)
}
