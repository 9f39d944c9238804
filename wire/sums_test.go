package wire

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestSum has a value of the algorithm's own tests: it stays the same on all processors and in all versions.
func TestSum(t *testing.T) {
	assert.Equal(t, uint64(0x78af5f94892f3950), Sum(0, []byte("abc")))
	long := bytes.Repeat([]byte("0123456"), SumBlock/3)
	assert.Equal(t, Sum(0, long), Sum(Sum(0, long[:SumBlock]), long[SumBlock:]), "block by block")
	assert.Zero(t, Sum(0, nil))
}

func TestSumsStandBehindTheHeader(t *testing.T) {
	before := []byte("an earlier frame")
	plain := (&Ack{Count: 7, Refusals: Refusals{}.Add(Refusal{Frame: 3, Op: 4, Code: CodeRevoked})}).Append(nil)
	b := InsertSums(append(bytes.Clone(before), plain...), len(before))

	require.Len(t, b, len(before)+len(plain)+SumSize)
	assert.Equal(t, before, b[:len(before)])
	frame := b[len(before):]
	assert.Equal(t, plain[:HeaderSize], frame[:HeaderSize])
	assert.Equal(t, plain[HeaderSize:], frame[SummedHeader:])
	assert.Equal(t, Sum(0, plain[:HeaderSize]), le.Uint64(frame[64:]))
	assert.Equal(t, Sum(0, plain[HeaderSize:]), le.Uint64(frame[72:]))

	body, err := CheckHead(frame)
	require.NoError(t, err)
	assert.NoError(t, CheckBody(KindAck, body, Sum(0, frame[SummedHeader:])))
}

// TestEveryFlippedBitIsFound goes through all bits of a frame, its sums among them.
func TestEveryFlippedBitIsFound(t *testing.T) {
	frame := append((&Chunk{Op: 1, Total: 40, Size: 40}).Append(nil), bytes.Repeat([]byte{0xA5}, 40)...)
	frame = InsertSums(frame, 0)
	for bit := range 8 * len(frame) {
		bad := bytes.Clone(frame)
		bad[bit/8] ^= 1 << (bit % 8)
		body, err := CheckHead(bad)
		if err == nil {
			err = CheckBody(KindChunk, body, Sum(0, bad[SummedHeader:]))
		}
		require.ErrorIs(t, err, ErrChecksum, "bit %d", bit)
		require.NotErrorIs(t, err, ErrMalformed, "the peer has done nothing wrong")
	}
}

func TestSumErrorsSayWhat(t *testing.T) {
	head := (&SumError{Want: 1, Got: 2}).Error()
	body := (&SumError{Kind: KindChunk, Want: 1, Got: 2}).Error()
	assert.Contains(t, head, "a header: received 0000000000000001, computed 0000000000000002")
	assert.Contains(t, body, "the body of a Chunk frame")
}

func BenchmarkSum(b *testing.B) {
	for _, n := range []int{64, 2 << 10, 64 << 10, 1 << 20} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			p := make([]byte, n)
			b.SetBytes(int64(n))
			b.ReportAllocs()
			for b.Loop() {
				sink.n += int(Sum(0, p))
			}
		})
	}
}
