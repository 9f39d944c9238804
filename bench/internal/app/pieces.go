package app

import (
	"math/rand/v2"

	"railyard/bench/internal/cell"
)

// Piece is one part of a vectored put or get.
type Piece struct {
	Offset uint64
	Data   []byte
}

// Vectors has each caller repeat one operation on random pieces of the server's memory, listed in random order.
func Vectors(s cell.Setup, newCaller func([]Piece) (Step, error)) (func() error, error) {
	size := int(s.Spec.Size) / s.Spec.Pieces
	return Callers(s, func() (Step, error) {
		data, pieces := cell.Touched(s.Spec.Size), make([]Piece, s.Spec.Pieces)
		for i, slot := range rand.Perm(int(s.Spec.Region()) / size)[:len(pieces)] {
			pieces[i] = Piece{Offset: uint64(slot * size), Data: data[i*size:][:size]}
		}
		counter := s.Tally.Counter(0)
		move, err := newCaller(pieces)
		return func() error {
			defer counter.Add(s.Spec.Size)
			return move()
		}, err
	})
}
