package iova

import "sort"

// MaxPieces bounds the pieces of one region. A peer enforces it.
const MaxPieces = 4096

// Piece is a part of a region's address range that has a remote key of its own. No RDMA request may span two.
type Piece struct {
	Address, Length uint64
	Key             uint32
}

// End returns the address after the piece.
func (p Piece) End() uint64 { return p.Address + p.Length }

// Pieces cover an address range in ascending order, without a gap.
type Pieces []Piece

// At returns the piece with an address, which lies in the range.
func (p Pieces) At(address uint64) Piece {
	return p[sort.Search(len(p), func(i int) bool { return address < p[i].End() })]
}

// Cover reports whether the pieces are exactly those of a range.
func (p Pieces) Cover(address, length uint64) bool {
	next := address
	for _, piece := range p {
		if piece.Address != next {
			return false
		}
		next = piece.End()
	}
	return next == address+length
}
