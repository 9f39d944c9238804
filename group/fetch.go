package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
)

const (
	// A session divides a get among its rails only above 64 KiB, and balances smaller ones less well. Pieces are smaller if the window or
	// the data is, down to the largest get that takes one round trip.
	usualPiece, minPiece = 68 << 10, 16 << 10
	// Each change of source loses the window of bytes in flight. That grows to usualWindow
	// unless a get takes slowGet, and beyond while gets do not queue. A queue delays the nodes that follow, so it is
	// allowed only up to queueTarget, and up to four of the offer's largest pieces.
	minWindow, usualWindow, maxWindow = 64 << 10, 512 << 10, 32 << 20
	slowGet, queueTarget              = 200 * time.Millisecond, 25 * time.Millisecond
	maxGets, maxWants                 = 512, 8 // with one want, the link would idle while its answer waits behind the data
	// readsEndWithin bounds the wait for RDMA reads. It is below leaseWait, so that a dead reader cannot fail the next version.
	readsEndWithin = 750 * time.Millisecond
)

// steer changes the source, and returns the progress.
func (r *replica) steer(source hostID) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if source != r.source && r.redirect != nil {
		r.redirect()
	}
	r.source, r.active = source, time.Now()
	return r.have
}

// advance makes the first bytes available to the members and to other nodes.
func (r *replica) advance(have int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.have, r.active = have, time.Now()
	close(r.advanced)
	r.advanced = make(chan struct{})
}

// fetch fills the memory from whichever source the owner names. Only a failure of the origin, or of this node, is final.
func (r *replica) fetch() {
	for pause := time.Millisecond; r.have < r.size && r.ctx.Err() == nil; pause = min(2*pause, pollEvery) {
		ctx, redirect := context.WithCancel(r.ctx)
		r.mu.Lock()
		source := r.source
		r.redirect = redirect
		r.mu.Unlock()
		r.pulling <- struct{}{}
		err := r.pull(ctx, source)
		<-r.pulling
		if err != nil && source == (hostID{}) && ctx.Err() == nil || errors.Is(err, rma.ErrShutdown) {
			r.cancel(err)
		} else if err != nil {
			sleep(ctx, pause) // the source's own offer may still be on the way
		}
		redirect()
	}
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
	origin, _ := r.offer.Origin.Fields() // if it is malformed, the first get fails
	available, host, reader, grace := reply{}, actor.NewPID(source.Address, source.ID), "", time.Duration(0)
	session, err := r.key.node.Connect(ctx, cmp.Or(source.Via, origin.Node))
	if source == (hostID{}) {
		available = reply{Have: r.size, Ref: r.offer.Origin}
	} else if err != nil {
		return err
	}
	if usesRDMA(session) { // an HCA goes on with the reads of a canceled get, so these get time to end
		reader, grace = r.host, readsEndWithin
	}
	reading, cancel := context.WithCancel(context.Background())
	var gets, wants []*step
	defer func() {
		time.AfterFunc(grace, cancel)
		for _, get := range gets {
			<-get.done //nolint:errcheck // its range is fetched again
		}
	}()
	have, requested, asked, window, fastest, never := r.have, r.have, r.have, minWindow, time.Hour, new(step)
	for have < r.size && ctx.Err() == nil {
		piece := max(min(max(window/32, usualPiece), window/4, r.offer.MaxPiece), minPiece)
		for asked = max(asked, available.Have); len(wants) < maxWants && asked < r.size; {
			encoded := request{Op: opWant, Version: r.key.version, Have: asked, Reader: reader}.encode(nil)
			want := startStep(0, func(s *step) (err error) {
				s.reply, err = call(ctx, r.key.node, host, encoded)
				return err
			})
			wants, asked = append(wants, want), asked+max(min(window/maxWants, r.size-1-asked), 1) // the last is for the last byte
		}
		for limit := min(available.Have, r.size); requested < limit && requested-have < window && len(gets) < maxGets; {
			size, ref, offset := min(piece, limit-requested), available.Ref, requested
			get := startStep(size, func(*step) error { return r.key.node.Get(reading, ref, uint64(offset), r.memory[offset:][:size]) })
			gets, requested = append(gets, get), requested+size
		}
		want, get := append(wants, never)[0], append(gets, never)[0]
		select {
		case <-ctx.Done():
		case err := <-want.done:
			wants = wants[1:]
			if err != nil {
				return err
			} else if want.Have > available.Have {
				available = want.reply
			}
		case err := <-get.done:
			gets = gets[1:]
			if err != nil {
				return err
			}
			took, enough := time.Since(get.began), max(4*r.offer.MaxPiece, usualWindow)
			fastest = min(fastest, took)
			queued := took - max(9*fastest/4, 3*fastest-time.Millisecond) // a piece takes two round trips
			switch grows := (queued <= 0 || queued <= queueTarget && window < enough) && 2*(requested-have) >= window; {
			case grows && took <= queueTarget: // on a slow link even the fastest get has queued, and this would overshoot
				window = min(window+3*get.size, maxWindow)
			case grows || window < usualWindow && took < slowGet:
				window = min(window+get.size, maxWindow)
			case queued > 0 && window > enough:
				window -= get.size
			}
			have += get.size
			r.advance(have)
		}
	}
	return nil
}

// usesRDMA reports whether a session, which may be nil, has a rail that breaks if memory is released while the peer reads it.
func usesRDMA(session *endpoint.Endpoint) bool {
	return session != nil && slices.ContainsFunc(session.Rails(), func(s rail.Status) bool { return s.Kind == rail.KindVerbs })
}

// releaseAfterReads sends opStop to the hosts that read a buffer, and releases it when their gets have ended.
func releaseAfterReads(node *actors.Node, buffer *actors.Buffer, readers []*actor.PID, version uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), readsEndWithin)
	defer cancel()
	var all sync.WaitGroup
	for _, host := range readers {
		all.Go(func() {
			if _, err := call(ctx, node, host, request{Op: opStop, Version: version}.encode(nil)); err != nil {
				await(ctx, node.Done(), nil) // the host has stopped, and its gets are ending unobserved
			}
		})
	}
	all.Wait()
	_ = buffer.Release() // after a failure of an RDMA device, the pool keeps the memory
}

// addReader records a host, unless it has no id, and returns all of them.
func (r *replica) addReader(host *actor.PID) []*actor.PID {
	r.mu.Lock()
	defer r.mu.Unlock()
	if host.GetId() != "" && !slices.ContainsFunc(r.readers, host.Equal) {
		r.readers = append(r.readers, host)
	}
	return r.readers
}

// stop steers a copy, which may be nil, to a source that does not exist, and waits until the gets in flight have ended.
func (r *replica) stop(context.Context) (reply, error) {
	if r != nil {
		r.steer(hostID{Address: "none"})
		r.pulling <- struct{}{}
		<-r.pulling
	}
	return reply{}, nil
}
