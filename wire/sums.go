package wire

import (
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"
)

// SumSize is how many bytes stand between the header and the body of every frame behind the
// handshake where both ends offer FeatureChecksums: two sums, u64 each, of the header and of the
// body.
const SumSize = 16

// SummedHeader is the length of a header with its sums in bytes.
const SummedHeader = HeaderSize + SumSize

// ErrChecksum is wrapped by every error about bytes that are not those that were sent. Whoever
// meets them closes the connection; the peer has done nothing wrong.
var ErrChecksum = errors.New("wire: wrong checksum")

// SumError says what came damaged.
type SumError struct {
	Kind      Kind // of the frame whose body it is; 0: it is a header
	Want, Got uint64
}

// Error says where to look.
func (e *SumError) Error() string {
	what := "a header"
	if e.Kind != 0 {
		what = fmt.Sprintf("the body of a %v frame", e.Kind)
	}
	return fmt.Sprintf("wire: wrong checksum in %s: received %016x, computed %016x (check the error "+
		"counters of the NICs and switches on this path)", what, e.Want, e.Got)
}

// Unwrap gives ErrChecksum.
func (e *SumError) Unwrap() error { return ErrChecksum }

// SumBlock is how many bytes are summed at a time.
const SumBlock = 64 << 10

// Sum goes on with the sum of the bytes before b, which must be whole blocks of SumBlock; that of no bytes is 0. It is the XXH3 (64 bits)
// of each block, with the sum of those before it as its seed.
func Sum(sum uint64, b []byte) uint64 {
	for len(b) > 0 {
		block := b[:min(len(b), SumBlock)]
		sum = xxh3.HashSeed(block, sum)
		b = b[len(block):]
	}
	return sum
}

// AppendSums makes room behind the header that b ends with, for PutSums.
func AppendSums(b []byte) []byte { return append(b, make([]byte, SumSize)...) }

// InsertSums gives the one frame that begins at b[at], header and body, its sums. It does not
// allocate where b has room.
func InsertSums(b []byte, at int) []byte {
	body := Sum(0, b[at+HeaderSize:])
	b = AppendSums(b)
	copy(b[at+SummedHeader:], b[at+HeaderSize:len(b)-SumSize])
	PutSums(b[at:], body)
	return b
}

// PutSums completes a header that is whole, at the start of b, for a body of that sum.
func PutSums(b []byte, body uint64) {
	le.PutUint64(b[HeaderSize:], Sum(0, b[:HeaderSize]))
	le.PutUint64(b[HeaderSize+8:], body)
}

// CheckHead checks the header with its sums at the start of b, of which SummedHeader bytes are
// there, and gives the sum that the body must have. Nothing of the header may be believed before.
// The error is a *SumError. It does not allocate where it is well.
func CheckHead(b []byte) (body uint64, err error) {
	if want, got := le.Uint64(b[HeaderSize:]), Sum(0, b[:HeaderSize]); want != got {
		return 0, &SumError{Want: want, Got: got}
	}
	return le.Uint64(b[HeaderSize+8:]), nil
}

// CheckBody compares the sum of a body with the one that came with its header; the error is a
// *SumError.
func CheckBody(k Kind, want, got uint64) error {
	if want != got {
		return &SumError{Kind: k, Want: want, Got: got}
	}
	return nil
}
