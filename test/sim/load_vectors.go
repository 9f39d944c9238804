package main

import (
	"railyard/endpoint/session"
	"railyard/rma"
)

// vectorize turns an operation into a vectored one with gaps between its pieces. A gap must keep what was there.
func (k *work) vectorize() {
	w := k.app.w
	var pieces []rma.Piece
	before, mean := k.slot.before(), max(k.n/w.number(2, w.opt.Pieces), 1)
	for at := 0; at < k.n; {
		end := min(at+w.number(1, 2*mean), k.n)
		if at == 0 || w.chance(0.7) {
			pieces = append(pieces, rma.Piece{Offset: uint64(k.slot.at + at), Data: k.data[at:end]})
		} else {
			copy(k.data[at:end], before[at:end])
		}
		at = end
	}
	if k.kind == session.Put {
		k.slot.content = append([]byte(nil), k.data...)
	}
	k.pieces = pieces
	k.op.SetPieces(pieces)
	w.Count.Vectored++
}
