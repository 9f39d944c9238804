package rma

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"railyard/internal/mem"
)

// MaxPieces is the most pieces that one vectored put or get may have.
const MaxPieces = 1 << 16

// ErrOverlap means that two pieces of a vectored operation share a byte of the region, or of a get's destination.
var ErrOverlap = errors.New("pieces overlap")

// Piece is one part of a vectored operation: local memory, and its offset in the peer's region.
type Piece struct {
	Offset uint64
	Data   []byte
}

// Format leaves the data out, whatever the verb.
func (p Piece) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "%d bytes at offset %d", len(p.Data), p.Offset)
}

// PutV and GetV ask an endpoint's PID for a vectored operation, like Put and Get. Pieces and their memory belong to the endpoint
// until Done.
type (
	// PutV writes each piece to the region of Key.
	PutV struct {
		ID      uint64
		Key     Key
		Pieces  []Piece
		Options []Option
	}
	// GetV fills each piece from the region of Key.
	GetV struct {
		ID      uint64
		Key     Key
		Pieces  []Piece
		Options []Option
	}
)

// SortPieces checks the pieces of an operation against the key, and returns a copy of the list in order of offset, without the empty
// ones. The error wraps ErrTooLarge, ErrBounds or ErrOverlap.
func SortPieces(kind OpKind, key Key, pieces []Piece) ([]Piece, error) {
	if len(pieces) > MaxPieces {
		return nil, fmt.Errorf("%d pieces, the limit is %d: %w", len(pieces), MaxPieces, ErrTooLarge)
	}
	sorted := make([]Piece, 0, len(pieces))
	for i, p := range pieces {
		if p.Offset > key.length || uint64(len(p.Data)) > key.length-p.Offset {
			return nil, fmt.Errorf("piece %d (%v) of a region of %d bytes: %w", i, p, key.length, ErrBounds)
		}
		if len(p.Data) > 0 {
			sorted = append(sorted, p)
		}
	}
	if kind == GetOp {
		if err := sortDisjoint(sorted, func(p Piece) uint64 { return uint64(mem.Of(p.Data).Start) }); err != nil {
			return nil, fmt.Errorf("in the destination: %w", err)
		}
	}
	if err := sortDisjoint(sorted, func(p Piece) uint64 { return p.Offset }); err != nil {
		return nil, err
	}
	return sorted, nil
}

func sortDisjoint(pieces []Piece, start func(Piece) uint64) error {
	slices.SortFunc(pieces, func(a, b Piece) int { return cmp.Compare(start(a), start(b)) })
	for i := 1; i < len(pieces); i++ {
		if a, b := pieces[i-1], pieces[i]; start(b)-start(a) < uint64(len(a.Data)) {
			return fmt.Errorf("%w: %v, and %v", ErrOverlap, a, b)
		}
	}
	return nil
}
