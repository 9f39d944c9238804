package wire

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// withRanges appends pairs of offset and length to a header.
func withRanges(b []byte, pairs ...uint64) []byte {
	for ; len(pairs) > 0; pairs = pairs[2:] {
		b = AppendRange(b, pairs[0], uint32(pairs[1]))
	}
	return b
}

func putPack(f PutPack, payload string, pairs ...uint64) []byte {
	f.Count, f.Size = uint16(len(pairs)/2), uint32(len(payload))
	return append(withRanges(f.Append(nil), pairs...), payload...)
}

func getList(f GetList, pairs ...uint64) []byte {
	f.Count = uint16(len(pairs) / 2)
	return withRanges(f.Append(nil), pairs...)
}

func TestMalformedPacks(t *testing.T) {
	put := PutPack{Total: 10}
	for name, b := range map[string][]byte{
		"no range":               putPack(put, "more than a range"),
		"more ranges than bytes": with(putPack(put, "twelve bytes", 0, 12), 48, 200),
		"short payload":          putPack(put, "ab", 0, 1, 5, 2),
		"long payload":           putPack(put, "abcd", 0, 1, 5, 2),
		"more than the total":    putPack(PutPack{Total: 2}, "abc", 0, 1, 5, 2),
		"empty range":            getList(GetList{}, 0, 1, 5, 0),
		"overlap":                getList(GetList{}, 0, 6, 5, 1),
		"overflow":               getList(GetList{}, 0, 1, math.MaxUint64, 1),
		"half a range":           with(getList(GetList{}, 0, 1, 1, 1, 2, 1), 4, 30),
		"beyond the reply":       append((&GetPack{Position: 9, Total: 10, Size: 2}).Append(nil), "ab"...),
	} {
		_, _, _, err := reencode(b)
		require.ErrorIs(t, err, ErrMalformed, name)
	}
}

// FuzzRanges: the span of an accepted list, which is all that a target checks against a region, covers each range. Those of a put
// use up its payload.
func FuzzRanges(f *testing.F) {
	f.Add(uint16(2), putPack(PutPack{}, "abc", 0, 1, 5, 2)[HeaderSize:])
	f.Add(uint16(0), withRanges(nil, 7, 1, math.MaxUint64-2, 2))
	f.Fuzz(func(t *testing.T, count uint16, body []byte) {
		sum := func(r Ranges) (total uint64) {
			end, left := r.Span()
			for i := range r.Len() {
				offset, length := r.At(i)
				require.True(t, length > 0 && offset >= end && offset-end <= left && length <= left-(offset-end), "range %d", i)
				left -= offset - end + length
				end = offset + length
				total += length
			}
			require.Zero(t, left)
			return total
		}
		h := Header{Kind: KindPutPack, Body: uint32(len(body))}
		if _, r, err := ParsePutPack(h, (&PutPack{Count: count, Total: MaxPack}).Append(nil), body); err != nil {
			mustBeMalformed(t, err)
		} else {
			require.EqualValues(t, count, r.Len())
			require.EqualValues(t, len(body)-len(r), sum(r))
		}
		h.Kind = KindGetList
		if _, r, err := ParseGetList(h, new(GetList).Append(nil), body); err != nil {
			mustBeMalformed(t, err)
		} else {
			sum(r)
		}
	})
}
