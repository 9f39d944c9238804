package records

import (
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint"
	"railyard/internal/base/peerclock"
	"railyard/snapshot"
)

// Calls sums up the calls of one node, by peer. It is safe for concurrent use.
type Calls struct {
	// Requests yields the node's requests, and whether each one's caller still waits. Nothing else tells of a future's timeout.
	Requests iter.Seq2[*Call, bool]
	// Ended is closed when the node has ended.
	Ended <-chan struct{}

	peers    sync.Map   // *peer by *endpoint.Endpoint, until Down
	moving   sync.Mutex // keeps Report from seeing a peer's calls twice, or not at all, during Down
	others   peer       // the calls of ended sessions, and those that had none
	watching atomic.Bool
}

// peer has the calls of one session.
type peer struct {
	endpoint *endpoint.Endpoint
	path     atomic.Pointer[path]

	mu    sync.Mutex
	stats stats // Owner: mu
}

func (p *peer) add(now peerclock.Time, c snapshot.Call, answered bool) {
	p.mu.Lock()
	p.stats.add(now, &c, answered)
	p.mu.Unlock()
}

func (p *peer) copy() *stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stats
	return &s
}

// peerOf returns the peer that a call counts for.
func (r *Calls) peerOf(c *Call) *peer {
	e := endpoint.AcceptedBy(c.receipt)
	if e == nil {
		if e = c.route.Endpoint(); e == nil {
			return &r.others
		}
	}
	if p, ok := r.peers.Load(e); ok {
		return p.(*peer)
	}
	p, _ := r.peers.LoadOrStore(e, &peer{endpoint: e})
	if e.Err() != nil { // Down may have run already
		r.Down(e)
		return &r.others
	}
	return p.(*peer)
}

// Down forgets an endpoint that has ended. Its calls stay in the node's total.
func (r *Calls) Down(e *endpoint.Endpoint) {
	r.moving.Lock()
	defer r.moving.Unlock()
	if p, ok := r.peers.LoadAndDelete(e); ok {
		s := p.(*peer).copy()
		r.others.mu.Lock()
		defer r.others.mu.Unlock()
		r.others.stats.merge(s)
	}
}

// Futures are checked for timeouts every watchEvery, or so rarely that the checks take one part in watchShare of a core.
const (
	watchEvery = 250 * time.Millisecond
	watchShare = 200
)

// WatchFutures follows the Begin of a future. It checks for timeouts until no request is open.
func (r *Calls) WatchFutures() { r.watchAfter(watchEvery) }

func (r *Calls) watchAfter(pause time.Duration) {
	if !r.watching.Load() && r.watching.CompareAndSwap(false, true) {
		time.AfterFunc(pause, r.watch)
	}
}

func (r *Calls) watch() {
	select {
	case <-r.Ended:
		return
	default:
	}
	r.watching.Store(false) // first, so that no future is missed
	began, open := time.Now(), false
	for c, waiting := range r.Requests {
		if !waiting {
			r.Unanswered(c)
		}
		open = open || c.began.Load() != 0
	}
	if open {
		r.watchAfter(max(watchEvery, watchShare*time.Since(began)))
	}
}

// Report returns the calls of the whole node, and of each endpoint that has had any.
func (r *Calls) Report() (total snapshot.Calls, peers map[*endpoint.Endpoint]snapshot.Calls) {
	now, open := peerclock.Now(), make(map[*peer]*stats)
	for c, waiting := range r.Requests {
		if began := c.began.Load(); began != 0 && waiting {
			p := r.peerOf(c)
			if open[p] == nil {
				open[p] = new(stats)
			}
			call := c.divide(p, peerclock.Time(began), now, nil)
			call.Open = true
			open[p].open++
			keepSlower(&open[p].oldest, &call)
		}
	}
	var sum stats
	collect := func(p *peer) *stats {
		s := p.copy()
		if o := open[p]; o != nil {
			s.merge(o)
		}
		sum.merge(s)
		return s
	}
	r.moving.Lock()
	defer r.moving.Unlock()
	peers = make(map[*endpoint.Endpoint]snapshot.Calls)
	for _, v := range r.peers.Range {
		p := v.(*peer)
		peers[p.endpoint] = collect(p).report(now)
	}
	collect(&r.others)
	return sum.report(now), peers
}
