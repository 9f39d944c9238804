// Package localcopy runs puts and gets on a node's own memory. Source and destination may overlap: the result is that of reading every
// piece before writing any.
//
// Owner: nobody; the package has no state.
package localcopy

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// chunk is how much is copied under one lease of the region. Between chunks a cancel is noticed, and Revoke can return.
const chunk = 256 << 10

// transfer is one put or get. Its pieces are in order of their addresses in the region, and their ranges in the region are disjoint.
type transfer struct {
	put    bool
	region *rma.Region
	pieces []rma.Piece
}

// Run copies pieces from rma.SortPieces to or from the region. The error is rma.ErrCanceled once ctx has ended, rma.ErrRevoked or
// rma.ErrFault.
//
// It allocates only for pieces that conflict whether they are copied in ascending or descending order, and at most their size.
func Run(ctx context.Context, kind rma.OpKind, region *rma.Region, pieces []rma.Piece) error {
	t := transfer{kind == rma.PutOp, region, pieces}
	if region.Bytes() == nil { // it is joined, and its blocks may lie in any order
		byAddress := func(a, b rma.Piece) int { return cmp.Compare(t.inRegion(a).Start, t.inRegion(b).Start) }
		pieces = slices.SortedFunc(slices.Values(pieces), byAddress)
		t.pieces = pieces
	}
	order, conflicts := t.plan()
	if len(conflicts) > 0 {
		t.pieces = slices.Clone(pieces)
	}
	for _, i := range conflicts {
		t.pieces[i].Data = make([]byte, len(pieces[i].Data))
		if t.put {
			if err := stage(ctx, t.pieces[i].Data, pieces[i].Data); err != nil {
				return err
			}
		}
	}
	for i := range pieces {
		if order == descending {
			i = len(pieces) - 1 - i
		}
		if err := t.copy(ctx, t.pieces[i]); err != nil {
			return err
		}
	}
	if t.put {
		return nil
	}
	for _, i := range conflicts {
		if err := stage(ctx, pieces[i].Data, t.pieces[i].Data); err != nil {
			return err
		}
	}
	return nil
}

type direction bool

const ascending, descending direction = false, true

// inRegion returns the addresses of a piece's range in the region.
func (t *transfer) inRegion(p rma.Piece) mem.Span {
	memory, _ := t.region.Slice(p.Offset, uint64(len(p.Data)))
	return mem.Of(memory)
}

// plan chooses the order of the pieces, and lists those that conflict in it: a put's source that an earlier piece overwrites, or a
// get's destination that a later piece reads.
func (t *transfer) plan() (direction, []int) {
	var below, above []int // the pieces whose Data overlaps the range of a piece at a lower, or a higher offset
	var belowBytes, aboveBytes int
	for i, p := range t.pieces {
		data := mem.Of(p.Data)
		if !data.Overlaps(mem.Of(t.region.Parent().Bytes())) {
			continue
		}
		overlapsAny := func(others []rma.Piece) bool {
			k := sort.Search(len(others), func(k int) bool { return t.inRegion(others[k]).End > data.Start })
			return k < len(others) && t.inRegion(others[k]).Overlaps(data)
		}
		if overlapsAny(t.pieces[:i]) {
			below, belowBytes = append(below, i), belowBytes+len(p.Data)
		}
		if overlapsAny(t.pieces[i+1:]) {
			above, aboveBytes = append(above, i), aboveBytes+len(p.Data)
		}
	}
	switch {
	case t.put && belowBytes <= aboveBytes:
		return ascending, below
	case t.put:
		return descending, above
	case aboveBytes <= belowBytes:
		return ascending, above
	default:
		return descending, below
	}
}

// copy transfers one piece. If its destination begins inside its source, it starts at the end.
func (t *transfer) copy(ctx context.Context, p rma.Piece) error {
	access, src, dst := t.region.Read, t.inRegion(p), mem.Of(p.Data)
	if t.put {
		access, src, dst = t.region.Write, dst, src
	}
	return inChunks(ctx, len(p.Data), src.Start < dst.Start && dst.Start < src.End, func(from, to int) error {
		switch {
		case access(p.Offset+uint64(from), p.Data[from:to]):
			return nil
		case t.region.Revoked():
			return rma.ErrRevoked
		default:
			return rma.ErrFault
		}
	})
}

// stage copies between the caller's memory and a temporary buffer.
func stage(ctx context.Context, dst, src []byte) error {
	return inChunks(ctx, len(src), ascending, func(from, to int) error {
		if !mem.Copy(dst[from:to], src[from:to]) {
			return rma.ErrFault
		}
		return nil
	})
}

// inChunks calls step for each chunk of size bytes, until it fails or ctx ends.
func inChunks(ctx context.Context, size int, order direction, step func(from, to int) error) error {
	for at := 0; at < size; at += chunk {
		from, to := at, min(at+chunk, size)
		if order == descending {
			from, to = size-to, size-from
		}
		if ctx.Err() != nil {
			return rma.ErrCanceled
		}
		if err := step(from, to); err != nil {
			return err
		}
	}
	return nil
}
