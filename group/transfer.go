package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"railyard/rma"
)

const (
	// A team has minFlight bytes in flight from the origin, and at least two pieces for each relay. With more, the origin serves some
	// relays long before the others, and requests wait behind data. On a long path, a window grows to at most maxFlight.
	minFlight, maxFlight = 1 << 20, 32 << 20
	// On a slow link even minFlight would hold up the owner's calls for seconds. So a team begins with firstFlight, or a piece for each
	// relay, and keeps the origin's queue below maxQueue if it can.
	firstFlight, maxQueue = 256 << 10, 200 * time.Millisecond
	// A peer's piece takes a call and a get, and most pieces have yet to arrive there. So its window is peerWindows times the origin's.
	peerWindows = 16
	// A node that has no working rail to any of its sources after unconnectedAfter tries the origin, since a firewall may separate them.
	unconnectedAfter = 10 * time.Millisecond
	// connectTrips are the round trips until the first piece from a source that is not connected yet.
	connectTrips = 7
)

// transfer fetches the missing pieces of a replica. It replaces the sources that are late: those which still have pieces to deliver when
// another source has finished, and the pieces come at under a third of their average rate. Before any source has finished, the origin or
// this node may be the one that is slow. Owner: the goroutine of run.
type transfer struct {
	*replica
	ctx     context.Context
	workers sync.WaitGroup
	results chan result

	supplies map[hostID]*supply
	late     map[hostID]bool
	orders   map[int]*order // the missing pieces

	began, deadline time.Time
	received        int           // pieces
	latest          time.Duration // from began to the latest piece
	gap             time.Duration // the longest recent wait for a piece before a source had finished, and so at least a round trip
	took            time.Duration // the latest get
	finished        bool          // a source has delivered all that it was asked for
	probing         bool          // that source is the origin, with a piece that replaceLate has asked for
	relayed         bool          // a piece has come from another member
	timeouts        int
}

// order is a piece that is missing.
type order struct {
	piece  int
	from   *supply
	cancel context.CancelFunc // ends the fetch in progress, or is nil
}

type result struct {
	*order
	via  *supply
	took time.Duration // of the get
	err  error
}

// run returns when the replica is complete, or ctx has ended. No get outlasts it.
func (t *transfer) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer t.workers.Wait()
	defer cancel()
	t.ctx, t.began, t.results = ctx, time.Now(), make(chan result)
	t.supplies, t.late, t.orders = make(map[hostID]*supply), make(map[hostID]bool), make(map[int]*order)
	for piece, arrived := range t.arrived { // only this transfer's workers change it
		if !arrived {
			t.orders[piece] = &order{piece: piece}
		}
	}
	t.assign()
	var connected <-chan time.Time
	if role := t.offer.Role; len(role.Team) == 0 { // a whole team needs longer to connect
		connected = time.Tick(silentAfter + connectTrips*role.RoundTrip)
	}
	for timer := time.NewTimer(unconnectedAfter); len(t.orders) > 0; {
		select {
		case <-ctx.Done():
			return
		case r := <-t.results:
			if t.settle(r) {
				timer.Reset(t.extend(r))
			}
		case <-connected:
			t.replaceUnreached()
		case <-timer.C:
			if !t.blameless() { // or else the origin's next piece sets the timer
				t.replaceLate()
				timer.Reset(t.patience())
			}
		}
	}
}

// assign gives a source to each order that has none, or a late one.
func (t *transfer) assign() {
	for _, piece := range slices.Sorted(maps.Keys(t.orders)) {
		if o := t.orders[piece]; o.from == nil || t.late[o.from.host] {
			t.move(o, t.supply(t.offer.Role.source(piece, t.late)))
		}
	}
	t.request(t.supply(hostID{})) // first, since the team waits for these
	for _, s := range t.supplies {
		t.request(s)
	}
}

// move changes an order's source. A fetch in progress ends first, so that no two gets write to one piece.
func (t *transfer) move(o *order, to *supply) {
	if o.from != nil {
		o.from.left--
	}
	o.from = to
	to.left++
	if o.cancel != nil {
		o.cancel()
	} else {
		to.queue = append(to.queue, o)
	}
}

func (t *transfer) supply(host hostID) *supply {
	if t.supplies[host] == nil {
		round := t.pieceSize * max(len(t.offer.Role.Team), 1)
		window, least := max(1, firstFlight/round), max(2, minFlight/round)
		if host != (hostID{}) {
			window, least = peerWindows*least, peerWindows*least
		}
		t.supplies[host] = &supply{replica: t.replica, host: host, window: window, least: least, connected: make(chan struct{})}
	}
	return t.supplies[host]
}

// request fills a source's window.
func (t *transfer) request(s *supply) {
	for ; len(s.queue) > 0 && s.open < min(s.window, maxFlight/t.pieceSize); s.queue = s.queue[1:] {
		o := s.queue[0]
		if o.from != s || o.cancel != nil || t.orders[o.piece] == nil { // it has moved on
			continue
		}
		ctx, cancel := context.WithCancel(t.ctx)
		o.cancel = cancel
		s.open++
		t.workers.Go(func() {
			took, err := s.fetch(ctx, o.piece)
			select {
			case t.results <- result{o, s, took, err}:
			case <-t.ctx.Done():
			}
		})
	}
}

// settle takes the result of a fetch, and reports whether its piece has come. Only a failure of the origin, or of this node, is final.
func (t *transfer) settle(r result) (arrived bool) {
	r.cancel()
	r.cancel = nil
	r.via.open--
	switch {
	case r.err == nil:
		delete(t.orders, r.piece)
		r.via.reached.Store(true)
		r.from.left--
		r.via.adapt(r.took)
		t.request(r.via)
		return true
	case t.ctx.Err() != nil:
	case errors.Is(r.err, rma.ErrShutdown), r.from == r.via && r.via.host == hostID{}:
		t.replica.cancel(r.err)
	case r.from == r.via:
		t.late[r.via.host] = true
		t.assign()
	default:
		r.from.queue = append(r.from.queue, r.order)
		t.request(r.from)
		t.request(r.via)
	}
	return false
}

// extend counts a piece that has arrived, and returns how long the next one may take.
func (t *transfer) extend(r result) time.Duration {
	now := time.Now()
	if r.via.host != (hostID{}) {
		t.relayed, t.finished, t.probing = true, t.finished && !t.probing, false
	}
	if !t.finished {
		t.gap = max(t.gap-t.gap/32, now.Sub(t.began)-t.latest)
	}
	t.received, t.latest, t.took = t.received+1, now.Sub(t.began), r.took
	t.finished = t.finished || r.from.left == 0
	patience := t.patience()
	t.deadline = t.deadline.Add(3 * t.pace())
	if t.blameless() || !t.finished || t.deadline.Before(now) || t.deadline.Sub(now) > patience {
		t.deadline = now.Add(patience)
	}
	return t.deadline.Sub(now)
}

// pace returns the average time between pieces.
func (t *transfer) pace() time.Duration { return t.latest / time.Duration(t.received) }

// patience returns how far the sources may fall behind: by a part of the time so far, or by two pieces each, and by two gaps. Sources that
// have delivered nothing may still be connecting: they get connectTrips more, or after a probe as long as the origin needs to serve all.
func (t *transfer) patience() time.Duration {
	sources := t.offer.Role.sources()
	slack := 2 * t.gap
	switch {
	case !t.finished:
		return abandonAfter + slack
	case t.probing && !t.relayed:
		return min(time.Duration(sources*len(t.orders))*t.took, abandonAfter+slack)
	case !t.relayed: // the pace is that of one source
		sources = 1
		slack += connectTrips * min(t.offer.Role.RoundTrip, t.supply(hostID{}).roundTrip) // each may include a wait
	}
	return (max(t.latest/16, time.Duration(2*sources)*t.pace()) + slack) << min(t.timeouts, 8)
}

// blameless reports whether this node still waits for the origin, as its peers then may.
func (t *transfer) blameless() bool { return t.supply(hostID{}).left > 0 }

// replaceUnreached follows the time that sources have had to connect. If one member is connected, a firewall may keep the others away.
func (t *transfer) replaceUnreached() {
	reached := func(host hostID) bool { return t.supply(host).reached.Load() }
	if slices.ContainsFunc(t.offer.Role.Above, reached) {
		for _, host := range t.offer.Role.Above {
			t.late[host] = t.late[host] || t.supply(host).left > 0 && !reached(host)
		}
		t.assign()
	}
}

// replaceLate follows a deadline. If no source has finished, it first tries one piece from the origin, to see whether that works.
func (t *transfer) replaceLate() {
	if !t.finished {
		connected := slices.ContainsFunc(slices.Collect(maps.Values(t.supplies)), func(s *supply) bool { return s.reached.Load() })
		if !connected || time.Since(t.began) >= abandonAfter {
			t.probing = true
			t.move(t.orders[slices.Min(slices.Collect(maps.Keys(t.orders)))], t.supply(hostID{}))
			t.request(t.supply(hostID{}))
		}
		return
	}
	for _, host := range slices.Concat(t.offer.Role.Team, t.offer.Role.Above) {
		t.late[host] = t.late[host] || t.supply(host).left > 0 || !t.relayed
	}
	t.timeouts++
	t.assign()
}
