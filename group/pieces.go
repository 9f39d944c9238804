package group

import (
	"context"
	"errors"
	"time"
)

// arrive makes a piece available to the members and to other nodes.
func (r *replica) arrive(piece, size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arrived[piece], r.have, r.active = true, r.have+size, time.Now()
	if awaited := r.awaited[piece]; awaited != nil {
		close(awaited)
		delete(r.awaited, piece)
	}
}

// missing returns the pieces that have yet to arrive, in order.
func (r *replica) missing() (pieces []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for piece, arrived := range r.arrived {
		if !arrived {
			pieces = append(pieces, piece)
		}
	}
	return pieces
}

// find checks the pieces that hold the bytes from first to last. It returns how far they can be read. If one is missing, it also returns a
// channel that is closed when that piece arrives.
func (r *replica) find(first, last int) (available reply, missing <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.have == r.size {
		return reply{Have: r.size, Ref: r.ref}, nil
	}
	piece := min(max(first, 0), r.size) / r.pieceSize
	for ; piece <= min(last, r.size-1)/r.pieceSize; piece++ {
		if r.arrived == nil || !r.arrived[piece] {
			if r.awaited[piece] == nil {
				r.awaited[piece] = make(chan struct{})
			}
			return reply{Have: piece * r.pieceSize}, r.awaited[piece]
		}
	}
	return reply{Have: min(piece*r.pieceSize, r.size), Ref: r.ref}, nil
}

// await waits for the pieces that hold the bytes from first to last.
func (r *replica) await(ctx context.Context, first, last int) (reply, error) {
	for r.ctx.Err() == nil && ctx.Err() == nil {
		available, missing := r.find(first, last)
		if missing == nil {
			return available, nil
		}
		first = available.Have
		await(ctx, missing, r.ctx.Done())
	}
	return reply{}, errors.Join(context.Cause(r.ctx), ctx.Err())
}
