package group

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rma"
)

const (
	// A session divides a get among its rails only above 64 KiB, and balances smaller ones less well. Pieces are smaller if the window or
	// the data is, down to the largest get that takes one round trip.
	usualPiece, minPiece = 68 << 10, 16 << 10
	// A source goes on serving canceled gets, so each change of source loses the window of bytes in flight. That grows to usualWindow
	// unless a get takes slowGet, and beyond while gets take no longer than thrice the fastest, plus queueTarget.
	minWindow, usualWindow, maxWindow = 64 << 10, 512 << 10, 32 << 20
	slowGet, queueTarget              = 200 * time.Millisecond, 25 * time.Millisecond
	maxGets                           = 512
)

// steer changes the source, and returns the progress.
func (r *replica) steer(source hostID) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if source != r.source && r.redirect != nil {
		r.redirect()
	}
	r.source = source
	return r.have
}

// advance makes the first bytes available to the members and to other nodes.
func (r *replica) advance(have int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.have = have
	close(r.advanced)
	r.advanced = make(chan struct{})
}

// fetch fills the memory from whichever source the owner names. Only a failure of the origin, or of this node, is final.
func (r *replica) fetch() error {
	for pause := time.Millisecond; r.have < r.size && r.ctx.Err() == nil; pause = min(2*pause, pollEvery) {
		ctx, redirect := context.WithCancel(r.ctx)
		r.mu.Lock()
		source := r.source
		r.redirect = redirect
		r.mu.Unlock()
		err := r.pull(ctx, source)
		if err != nil && source == (hostID{}) && ctx.Err() == nil || errors.Is(err, rma.ErrShutdown) {
			redirect()
			return err
		} else if err != nil {
			sleep(ctx, pause) // the source's own offer may still be on the way
		}
		redirect()
	}
	return nil
}

// step is a get, or a question for the source's progress.
type step struct {
	reply
	size  int
	began time.Time
	done  chan error
}

func startStep(size int, run func(*step) error) *step {
	s := &step{size: size, began: time.Now(), done: make(chan error, 1)}
	go func() { s.done <- run(s) }()
	return s
}

// pull fetches from one source until the copy is complete, or that fails. No get outlasts it.
func (r *replica) pull(ctx context.Context, source hostID) error {
	ctx, cancel := context.WithCancel(ctx)
	var gets []*step
	defer func() {
		cancel()
		for _, get := range gets {
			<-get.done //nolint:errcheck // its range is fetched again
		}
	}()
	have, requested, window, fastest := r.have, r.have, minWindow, time.Hour
	available, want, host := reply{Have: r.size, Ref: r.offer.Origin}, new(step), actor.NewPID(source.Address, source.ID)
	if source != (hostID{}) {
		if _, err := r.key.node.Connect(ctx, source.Via); err != nil {
			return err
		}
		available = reply{}
	}
	for have < r.size {
		if known := max(available.Have, have); want.done == nil && available.Have < r.size {
			want = startStep(0, func(s *step) (err error) {
				s.reply, err = call(ctx, r.key.node, host, request{Op: opWant, Version: r.key.version, Have: known}.encode(nil))
				return err
			})
		}
		for limit := min(available.Have, r.size); requested < limit && requested-have < window && len(gets) < maxGets; {
			piece := max(min(max(window/32, usualPiece), window/4, r.offer.MaxPiece), minPiece)
			size, ref, offset := min(piece, limit-requested), available.Ref, requested
			get := startStep(size, func(*step) error { return r.key.node.Get(ctx, ref, uint64(offset), r.memory[offset:][:size]) })
			gets, requested = append(gets, get), requested+size
		}
		oldest := new(step)
		if len(gets) > 0 {
			oldest = gets[0]
		}
		select {
		case err := <-want.done:
			if available, want = want.reply, new(step); err != nil {
				return err
			}
		case err := <-oldest.done:
			if gets = gets[1:]; err != nil {
				return err
			}
			took := time.Since(oldest.began)
			fastest = min(fastest, took)
			if window < usualWindow && took < slowGet || took <= 3*fastest+queueTarget && 2*(requested-have) >= window {
				window = min(window+oldest.size, maxWindow)
			}
			have += oldest.size
			r.advance(have)
		}
	}
	return nil
}
