package group

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
)

const (
	// With fewer than one piece in flight for each railsPerPiece rails, some of the origin's NICs would often be idle.
	railsPerPiece = 4
	// readsEndWithin bounds the wait for RDMA reads. It is below leaseWait, so that a dead reader cannot fail the next version.
	readsEndWithin = 750 * time.Millisecond
	// connectWithin bounds an attempt to connect. One for each peer outlasts its version, so that a later version can use the session.
	connectWithin = 5 * time.Second
)

// supply is what a replica fetches from one source.
type supply struct {
	replica *replica
	host    hostID // the zero value is the origin

	connecting sync.Once
	reached    atomic.Bool   // a rail works
	connected  chan struct{} // closed when the next four are set
	err        error
	roundTrip  time.Duration
	rails      int
	rdma       bool

	// Owner of the rest: the transfer.
	queue        []*order // those that have yet to be requested, among some that have moved on
	open, window int      // the fetches in progress, and their limit
	least        int      // the window on a short, fast path
	left         int      // the orders that it has
}

func (s *supply) connect() {
	defer close(s.connected)
	origin, _ := s.replica.offer.Origin.Fields() // if it is malformed, the get fails
	ctx, node, peer := s.replica.ctx, s.replica.key.node, cmp.Or(s.host.Via, origin.Node)
	attempts, key := &s.replica.store.attempts, [2]string{node.ActorSystem().ID, peer}
	if _, open := attempts.LoadOrStore(key, true); !open {
		defer attempts.Delete(key)
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	session, err := node.Connect(ctx, peer)
	if err != nil && s.host != (hostID{}) { // the origin may be this node, and otherwise the get reports its error
		s.err = err
	} else if err == nil {
		s.rdma, s.rails = usesRDMA(session), len(session.Rails())
		_, s.roundTrip = roundTripsOf(session)
		for _, status := range session.Rails() {
			s.reached.CompareAndSwap(false, status.State == rail.Up || status.State == rail.Probation)
		}
	}
}

// fetch waits until the source has a piece, and reads it. It returns how long the get took.
func (s *supply) fetch(ctx context.Context, piece int) (took time.Duration, err error) {
	s.connecting.Do(func() { go s.connect() })
	if !await(ctx, s.connected, nil) {
		return 0, ctx.Err()
	}
	if s.err != nil {
		return 0, cmp.Or(ctx.Err(), s.err)
	}
	r := s.replica
	first, end := piece*r.pieceSize, min((piece+1)*r.pieceSize, r.size)
	want, available, reading := request{Op: opWant, Version: r.key.version, From: first, Have: end - 1}, reply{Ref: r.offer.Origin}, ctx
	if s.rdma { // an HCA goes on with the reads of a canceled get, so this one gets time to end
		var cancel context.CancelFunc
		reading, cancel = context.WithCancel(context.Background())
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(readsEndWithin, cancel) })()
		want.Reader = r.host
	}
	if s.host != (hostID{}) {
		if available, err = call(ctx, r.key.node, actor.NewPID(s.host.Address, s.host.ID), want.encode(nil)); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	if err = r.key.node.Get(reading, available.Ref, uint64(first), r.memory[first:end]); err == nil {
		r.arrive(piece, end-first)
	}
	return time.Since(began), err
}

// adapt widens the window after a get that has hardly queued, and otherwise takes that back. A get takes up to two round trips.
// The origin's window is at most the gets that would pass within maxQueue, at the pace of this one.
func (s *supply) adapt(took time.Duration) {
	queued := took - 5*s.roundTrip/2
	if queued < 0 {
		s.window = max(s.window+1, s.least)
		return
	}
	s.window = max(s.window-1, s.least, 1+s.rails/railsPerPiece)
	if s.host == (hostID{}) && len(s.replica.offer.Role.Team) > 1 { // a lone node's large pieces would leave gaps
		s.window = min(s.window, max(1, int(time.Duration(s.open+1)*maxQueue/(queued+1))))
	}
}

// fetch fills the memory, in one transfer after each stop.
func (r *replica) fetch() {
	for r.ctx.Err() == nil && r.have < r.size {
		ctx, interrupt := context.WithCancel(r.ctx)
		r.mu.Lock()
		stopped := r.stopped
		r.interrupt = interrupt
		r.mu.Unlock()
		if stopped {
			sleep(ctx, pollEvery)
		} else {
			r.pulling <- struct{}{}
			(&transfer{replica: r}).run(ctx)
			<-r.pulling
		}
		interrupt()
	}
}

// steer stops or resumes the fetching, and returns the progress.
func (r *replica) steer(stopped bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if stopped && r.interrupt != nil {
		r.interrupt()
	}
	r.stopped, r.active = stopped, time.Now()
	return r.have
}

// roundTripsOf returns the range of the rails' round trips, without queues. Both are 0 in a new session.
func roundTripsOf(session *endpoint.Endpoint) (shortest, longest time.Duration) {
	for _, status := range session.Rails() {
		if status.RoundTrip > 0 {
			shortest, longest = min(cmp.Or(shortest, status.RoundTrip), status.RoundTrip), max(longest, status.RoundTrip)
		}
	}
	return shortest, longest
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

// stop pauses a copy, which may be nil, and waits until the gets in flight have ended.
func (r *replica) stop(context.Context) (reply, error) {
	if r != nil {
		r.steer(true)
		r.pulling <- struct{}{}
		<-r.pulling
	}
	return reply{}, nil
}
