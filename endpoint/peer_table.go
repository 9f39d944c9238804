package endpoint

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"railyard/endpoint/internal/handshake"
	"railyard/internal/base/cause"
	"railyard/internal/base/shutdown"
	"railyard/rma"
)

// peerTable indexes a node's endpoints. An entry goes through these states:
//
//	reserve → creating → add → live → retire → retiring → remove
//
// An endpoint stays in retiring until its last socket call and delivery have returned. Its successor waits for that, so that nothing of
// the old session is applied after the new one has begun (rule 8).
//
// It is safe for concurrent use. Its lock may be taken while an endpoint's is held, but never the other way round.
type peerTable struct {
	limit int // on live and creating together
	phase *shutdown.State
	added chan struct{} // wakes Shutdown when an endpoint has become live

	mu        sync.Mutex
	creating  map[string]chan struct{} // by address; closed when the attempt is over
	live      map[string]*Endpoint     // by address
	retiring  map[string]*Endpoint     // by address
	bySession map[handshake.SessionID]*Endpoint
	closed    handshake.ClosedSessions
}

// newPeerTable returns a table for up to limit peers, which remembers an ended session for the retention time.
func newPeerTable(limit int, retention time.Duration, phase *shutdown.State) *peerTable {
	return &peerTable{
		phase: phase, added: make(chan struct{}, 1),
		limit: limit, creating: make(map[string]chan struct{}), live: make(map[string]*Endpoint), retiring: make(map[string]*Endpoint),
		bySession: make(map[handshake.SessionID]*Endpoint), closed: handshake.ClosedSessions{Limit: limit, Retention: retention},
	}
}

// reserve gives the caller the sole right to create the endpoint for an address, until it calls release. If another goroutine has that
// right, reserve waits for it to finish and returns handshake.ErrPeerExists, so that the caller looks the address up again.
func (t *peerTable) reserve(ctx context.Context, address string) (release func(), err error) {
	t.mu.Lock()
	if done := t.creating[address]; done != nil {
		t.mu.Unlock()
		select {
		case <-done:
			return nil, handshake.ErrPeerExists
		case <-ctx.Done():
			return nil, concurrentConnection(ctx)
		}
	}
	defer t.mu.Unlock()
	switch {
	case t.phase.Reached(shutdown.Closing):
		return nil, rma.ErrShutdown
	case t.live[address] != nil:
		return nil, handshake.ErrPeerExists
	case len(t.live)+len(t.creating) >= t.limit:
		return nil, cause.Reword(rma.ErrLimit, "Config.MaxPeers (%d) is reached", t.limit)
	}
	done := make(chan struct{})
	t.creating[address] = done
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.creating, address)
		close(done)
	}, nil
}

// concurrentConnection returns the error of a wait for another goroutine's connection to the same peer, once ctx has ended.
func concurrentConnection(ctx context.Context) error {
	return cause.New("waiting for a concurrent connection", ctx.Err())
}

// add makes an endpoint live, unless the node has closed its listeners. The caller holds the endpoint's lock.
func (t *peerTable) add(e *Endpoint) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.phase.Reached(shutdown.Closing) {
		return false
	}
	t.live[e.address], t.bySession[e.hs.ID()] = e, e
	notify(t.added)
	return true
}

// rekey moves an endpoint to the ID of the session that it has adopted from its peer.
func (t *peerTable) rekey(e *Endpoint, from, to handshake.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.bySession, from)
	t.bySession[to] = e
}

// retire hides an endpoint that is ending from all lookups. It may be called repeatedly. The caller holds the endpoint's lock.
func (t *peerTable) retire(now time.Duration, e *Endpoint) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.live[e.address] == e {
		delete(t.live, e.address)
		t.retiring[e.address] = e
	}
	if id := e.hs.ID(); t.bySession[id] == e {
		delete(t.bySession, id)
		t.closed.Add(now, id, e.hs.Key())
	}
}

// remove drops a retiring endpoint whose I/O has finished.
func (t *peerTable) remove(e *Endpoint) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.retiring[e.address] == e {
		delete(t.retiring, e.address)
	}
}

func (t *peerTable) withAddress(address string) *Endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.live[address]
}

func (t *peerTable) withSession(id handshake.SessionID) *Endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bySession[id]
}

// predecessor returns the retiring endpoint for an address, or nil.
func (t *peerTable) predecessor(address string) *Endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.retiring[address]
}

// closedKey returns the key of a session that has ended recently.
func (t *peerTable) closedKey(id handshake.SessionID) (key []byte, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closed.Key(id)
}

// listLive returns the live endpoints, in no particular order.
func (t *peerTable) listLive() []*Endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.AppendSeq(make([]*Endpoint, 0, len(t.live)), maps.Values(t.live))
}

// listAll returns every endpoint that may still access an application's memory: the live and the retiring ones.
func (t *peerTable) listAll() []*Endpoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Values(t.live)), maps.Values(t.retiring))
}
