package session

import (
	"errors"
	"slices"

	"railyard/rma"
)

// A vectored put is one operation whose bytes are its pieces end to end. Only a pack (pack.go) spans pieces. Any other chunk names as its
// Base the piece's offset less the piece's position. The pieces are sorted and disjoint, so Base to Base+Total lies within the region
// whenever they all do.
//
// A vectored get runs internal gets, each for one piece or for a list of them (get_list.go). Each of those pins the vectored get, which
// therefore completes last.

// vector is the part of an Op that only a vectored operation has.
type vector struct {
	pieces []rma.Piece
	ends   []uint64 // the position after each piece
	last   int      // the piece that was looked up last, which is where the next lookup starts

	// For a get.
	started  int        // pieces that have been started
	finished int        // of those, the ones whose internal get is done
	open     []*Op      // the internal gets that are not done; each has its index here in Op.Place
	link     internalOp // shared by all of them
}

// maxOpenPieces bounds the internal gets of one vectored get that are in flight.
const maxOpenPieces = 512

// SetPieces sets the memory of a put or get, in place of Offset and Data. pieces must come from rma.SortPieces.
func (o *Op) SetPieces(pieces []rma.Piece) {
	o.Offset, o.Data = 0, nil
	if len(pieces) == 1 {
		o.Offset, o.Data = pieces[0].Offset, pieces[0].Data
	}
	if len(pieces) < 2 {
		return
	}
	o.vector = &vector{pieces: pieces, ends: make([]uint64, len(pieces))}
	var end uint64
	for i, p := range pieces {
		end += uint64(len(p.Data))
		o.vector.ends[i] = end
	}
}

// size returns the operation's length in bytes.
func (o *Op) size() int {
	if v := o.vector; v != nil {
		return int(v.ends[len(v.ends)-1])
	}
	return len(o.Data)
}

// small reports whether the operation is copied whole behind one header.
func (o *Op) small() bool { return o.vector == nil && len(o.Data) <= smallOp && o.Kind != LargeMessage }

// memoryAt returns the contiguous local memory from a position on, and the Base for which Base+position is its offset in the region.
func (o *Op) memoryAt(position uint64) (data []byte, base uint64) {
	v := o.vector
	if v == nil {
		return o.Data[position:], o.Offset
	}
	pieces, skip := v.from(position)
	return pieces[0].Data[skip:], pieces[0].Offset + uint64(skip) - position
}

// from returns the pieces from a position on, and how many bytes of the first one precede it.
func (v *vector) from(position uint64) (pieces []rma.Piece, skip int) {
	if end := v.ends[v.last]; position == end {
		v.last++
	} else if position > end || end-position > uint64(len(v.pieces[v.last].Data)) {
		v.last, _ = slices.BinarySearch(v.ends, position+1)
	}
	return v.pieces[v.last:], len(v.pieces[v.last].Data) - int(v.ends[v.last]-position)
}

// within reports whether a non-empty operation fits a region of the given length.
func (o *Op) within(length uint64) bool {
	size := uint64(o.size())
	_, base := o.memoryAt(size - 1)
	return base <= length && size <= length-base
}

// startPieces starts more pieces of a get. One may always run, using the slot of Config.MaxOpen that the vectored get holds and the peer
// never sees. The others leave half of MaxOpen to the application.
func (t *operations) startPieces(o *Op) {
	v := o.vector
	v.link.parent = o
	for v.started < len(v.pieces) && len(v.open) < maxOpenPieces {
		if len(v.open) > 0 && t.load() >= t.s.cfg.MaxOpen/2 {
			return
		}
		n := t.nextListLength(v)
		if n == 0 {
			return
		}
		piece := &Op{Kind: Get, ID: t.nextID(), Region: o.Region, Token: o.Token,
			Place: uint32(len(v.open)), internal: &v.link, requestDue: true, Background: o.Background}
		piece.SetPieces(v.pieces[v.started:][:n])
		t.listed += piece.listLength()
		v.started += n
		v.open = append(v.open, piece)
		o.pins++
		t.open.add(piece)
		t.offer(piece)
	}
}

// completePiece passes the outcome of an internal get to its vectored get. The first failure fails the whole get.
func (t *operations) completePiece(piece *Op) {
	o := piece.internal.parent
	v := o.vector
	last := len(v.open) - 1
	v.open[piece.Place], v.open[last].Place = v.open[last], piece.Place
	v.open[last] = nil
	v.open = v.open[:last]
	v.finished += max(piece.listLength(), 1)
	switch err := piece.err(); {
	case o.ended():
	case err != nil:
		var own *rma.OpError
		if errors.As(err, &own) && own.ID == piece.ID { // the application knows only the vectored get's number
			own.ID = o.ID
		}
		t.finish(o, err)
	case v.started < len(v.pieces):
		t.startPieces(o)
	case len(v.open) == 0:
		t.finish(o, nil)
	}
	t.unpin(o)
}

// finishPieces ends the open pieces of a get that has ended.
func (t *operations) finishPieces(o *Op) {
	for _, piece := range slices.Clone(o.vector.open) {
		t.finish(piece, o.err())
	}
}
