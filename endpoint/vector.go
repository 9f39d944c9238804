package endpoint

import (
	"context"

	"railyard/rma"
)

// StartPutV starts writing up to rma.MaxPieces pieces to the region of key as one operation: it completes once, Cancel stops all of it,
// and Notify is delivered only if every piece has landed. Pieces land in any order, and a failed put may have written some of them.
//
// If a piece is out of bounds (rma.ErrBounds) or two overlap in the region (rma.ErrOverlap), nothing is sent. The list may be reused
// at once; the memory that it names belongs to the endpoint until the operation has completed.
func (e *Endpoint) StartPutV(key rma.Key, pieces []rma.Piece, opts ...rma.Option) *rma.Op {
	return &e.start(&rma.OpConfig{Kind: rma.PutOp, Key: key, Pieces: pieces}, opts...).Op
}

// StartGetV starts filling the pieces from the region of key as one operation, under the rules of StartPutV. Their destinations must
// not overlap either. Up to 512 requests for its pieces are in flight at a time, and count towards MaxOpen.
func (e *Endpoint) StartGetV(key rma.Key, pieces []rma.Piece, opts ...rma.Option) *rma.Op {
	return &e.start(&rma.OpConfig{Kind: rma.GetOp, Key: key, Pieces: pieces}, opts...).Op
}

// PutV calls StartPutV and waits, like Put.
func (e *Endpoint) PutV(ctx context.Context, key rma.Key, pieces []rma.Piece, opts ...rma.Option) error {
	return e.run(ctx, &rma.OpConfig{Kind: rma.PutOp, Key: key, Pieces: pieces}, opts...)
}

// GetV calls StartGetV and waits, like Get.
func (e *Endpoint) GetV(ctx context.Context, key rma.Key, pieces []rma.Piece, opts ...rma.Option) error {
	return e.run(ctx, &rma.OpConfig{Kind: rma.GetOp, Key: key, Pieces: pieces}, opts...)
}

// mayCrossBlocks reports whether a plain put or get is for a joined region, and so must be cut like a vector.
func mayCrossBlocks(c *rma.OpConfig) bool {
	return c.Pieces == nil && len(c.Data) > 1 && c.Key.Joined()
}
