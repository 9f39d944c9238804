package rma

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"railyard/internal/base/cause"
	"railyard/internal/base/mem"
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
// ones. For a key of [Region.Join], it cuts them so that each lies in one block. The error wraps ErrTooLarge, ErrBounds or ErrOverlap.
func SortPieces(kind OpKind, key Key, pieces []Piece) ([]Piece, error) {
	if len(pieces) > MaxPieces {
		return nil, cause.Reword(ErrTooLarge, "%d pieces, the limit is %d", len(pieces), MaxPieces)
	}
	order := make([]uint64, 0, len(pieces))
	for i, p := range pieces {
		if err := mem.CheckLive(p.Data); err != nil {
			return nil, err
		}
		if p.Offset > key.length || uint64(len(p.Data)) > key.length-p.Offset {
			return nil, boundsError(pieces, i, key)
		}
		if len(p.Data) > 0 {
			order = append(order, uint64(i))
		}
	}
	if kind == GetOp {
		if err := sortDisjoint(order, pieces, inMemory); err != nil {
			return nil, fmt.Errorf("in the destination: %w", err)
		}
	}
	if err := sortDisjoint(order, pieces, inRegion); err != nil {
		return nil, err
	}
	sorted := make([]Piece, len(order))
	for i, k := range order {
		sorted[i] = pieces[k]
	}
	if key.blocks > 0 {
		return cutAtBlocks(key, sorted)
	}
	return sorted, nil
}

// space is where pieces must not overlap.
type space uint8

const (
	inRegion space = iota
	inMemory
)

func (s space) start(p *Piece) uint64 {
	if s == inMemory {
		return uint64(mem.Of(p.Data).Start)
	}
	return p.Offset
}

// sortDisjoint sorts indices of pieces by start, and checks that the pieces do not overlap.
func sortDisjoint(order []uint64, pieces []Piece, s space) error {
	if disjointPrefix(order, pieces, s) == len(order) {
		return nil
	}
	// Plain integers sort several times faster than a comparison function does, so start and index share one if they fit.
	if slices.ContainsFunc(order, func(k uint64) bool { return s.start(&pieces[k]) > math.MaxUint64/MaxPieces }) {
		slices.SortFunc(order, func(a, b uint64) int { return cmp.Compare(s.start(&pieces[a]), s.start(&pieces[b])) })
	} else {
		for i, k := range order {
			order[i] += s.start(&pieces[k]) * MaxPieces
		}
		sortByStart(order)
		for i := range order {
			order[i] %= MaxPieces
		}
	}
	if i := disjointPrefix(order, pieces, s); i < len(order) {
		a, b := pieces[order[i-1]], pieces[order[i]]
		return fmt.Errorf("%w: %d (%v) and %d (%v)", ErrOverlap, order[i-1], a, order[i], b)
	}
	return nil
}

// disjointPrefix returns how many pieces, in the given order, each start at or after the end of the previous one.
func disjointPrefix(order []uint64, pieces []Piece, s space) int {
	var end uint64
	for i, k := range order {
		start := s.start(&pieces[k])
		if start < end {
			return i
		}
		end = start + uint64(len(pieces[k].Data))
	}
	return len(order)
}
