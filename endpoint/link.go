package endpoint

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// link joins one connection to its generation in the session. The connection's reader and writer call it, and it calls the session under
// the endpoint's lock. The generation's User field points back to it.
//
// After a panic in the session, the link no longer calls the session. It discards what it reads, and writes only a goodbye.
type link struct {
	e *Endpoint
	linkID

	// These are set by Attach, before the connection runs.
	g         *session.Generation
	conn      rail.Conn
	transport *actor.PID

	paused  bool // the parser waits for the reader to call work. Owner: the reader
	exposer exposer
	token   writeToken
	queue   writeQueue

	// Owner of the rest: Endpoint.mu.
	// lost is set once the connection has ended.
	lost bool
	// midFrame is set if the last write was partial, so that the stream may be in the middle of a frame.
	midFrame bool
	goodbye  panicGoodbye
	path     pathWatch
	// landing is set if a large payload follows the messages of the latest read.
	landing bool
	// answered is how many small gets the latest read has completed.
	answered int
	// checksums is set if the handshake agreed on frame checksums.
	checksums bool
}

var _ rail.Placer = (*link)(nil)

func linkOf(g *session.Generation) *link { return g.User.(*link) }

// Wrote implements rail.Link.
func (l *link) Wrote(out *rma.Gather, n int) error {
	size := out.Size()
	ok, err := l.wrote(out, n)
	if !ok && size > n && size == out.Size() { // the session has not seen this write, so the goodbye must finish its frames
		l.e.mu.Lock()
		defer l.e.mu.Unlock()
		l.goodbye.keepUnwritten(out, n)
	}
	return err
}

// wrote reports a write to the session. ok is false if the session has panicked, now or earlier.
func (l *link) wrote(out *rma.Gather, n int) (ok bool, err error) {
	l.e.mu.Lock()
	defer l.e.release()
	if n > 0 { // a write of nothing leaves the stream where it was
		l.midFrame = n < out.Size()
	}
	if l.e.life.panicked() {
		return false, nil
	}
	err = l.g.Wrote(l.e.m.now(), out, n)
	return true, err
}

// Placed implements rail.Placer.
func (l *link) Placed(k int) error {
	return l.reportRDMAWrites(func(now time.Duration) error { return l.g.Placed(now, k) })
}

// PlaceFailed implements rail.Placer.
func (l *link) PlaceFailed(k int, failed error) error {
	return l.reportRDMAWrites(func(now time.Duration) error { return l.g.PlaceFailed(now, k, failed) })
}

// reportRDMAWrites passes the completion or failure of RDMA writes to the session.
func (l *link) reportRDMAWrites(report func(now time.Duration) error) error {
	err := errBroken // the result if the session panics
	l.e.locked(func(now time.Duration) {
		if l.e.life.panicked() {
			err = nil
		} else {
			err = report(now)
		}
	})
	return err
}

// Want implements rail.Link.
func (l *link) Want(in *rma.Scatter) error {
	if l.g == nil {
		return session.ErrFenced
	}
	ok, err := l.want(in)
	if !ok { // keep reading and discard: closing with unread data sends a reset, which could overtake our goodbye
		*in = rma.Scatter{First: make([]byte, 4<<10)}
		return nil
	}
	return err
}

// want asks the session where to read to. ok is false if the session has panicked, now or earlier.
func (l *link) want(in *rma.Scatter) (ok bool, err error) {
	l.e.mu.Lock()
	defer l.e.unlock()
	if l.e.life.panicked() {
		return false, nil
	}
	err = l.g.Want(l.e.m.now(), in)
	return true, err
}

// Got implements rail.Link. It delivers the received messages in the reader's goroutine, without the lock. The read counts as in progress
// until they are delivered, so a failover cannot resend them meanwhile.
func (l *link) Got(in *rma.Scatter, n int) error {
	in.Tally(n)
	batch, err := l.got(in, n)
	for l.paused {
		batch, err = l.resume(l.work())
	}
	// The goroutines that this read wakes go first: actors, if the next reads copy megabytes, and concurrent callers of Get, so that
	// their next requests keep the peer busy meanwhile.
	if len(batch) > 0 && l.landing || l.answered > 1 {
		defer runtime.Gosched()
	}
	for len(batch) > 0 {
		l.e.deliver(batch)
		batch, err = l.delivered()
	}
	return err
}

func (l *link) got(in *rma.Scatter, n int) ([]session.Delivery, error) {
	l.e.mu.Lock()
	defer l.e.release()
	if l.e.life.panicked() {
		return nil, nil
	}
	batch, err := l.g.Got(l.e.m.now(), in, n)
	l.landing, l.paused, l.answered = l.g.Landing(), l.g.Paused(), l.g.Answered()
	return batch, err
}

// work does the copies and checksums that the parser has paused for. It returns the value of a panic.
func (l *link) work() (bug any) {
	defer func() { bug = recover() }()
	l.paused = false
	l.g.Work()
	return nil
}

func (l *link) resume(bug any) ([]session.Delivery, error) {
	l.e.mu.Lock()
	defer l.e.release()
	if bug != nil {
		panic(bug) // release handles it like any other panic in the session
	}
	if l.e.life.panicked() {
		return nil, nil
	}
	batch, err := l.g.Resume(l.e.m.now())
	l.landing, l.paused, l.answered = l.g.Landing(), l.g.Paused(), l.g.Answered()
	return batch, err
}

func (l *link) delivered() ([]session.Delivery, error) {
	l.e.mu.Lock()
	defer l.e.release()
	if l.e.life.panicked() {
		return nil, nil
	}
	return l.g.Delivered(l.e.m.now())
}

// linkID identifies one connection of a session.
type linkID struct {
	rail       wire.RailID
	generation wire.Generation
}

// linkTable holds an endpoint's links. A link is pending from the end of its handshake until its transport attaches it to the session.
// It is then attached until its generation is quiet, so that a failed session's connections can be closed without asking the session.
//
// Owner: Endpoint.mu. Invariant: no link is both pending and attached.
type linkTable struct {
	pending, attached map[linkID]*link
}

func newLinkTable() linkTable {
	return linkTable{pending: make(map[linkID]*link), attached: make(map[linkID]*link)}
}

func (t *linkTable) addPending(l *link) { t.pending[l.linkID] = l }

// dropPending removes a pending link and returns it, or nil.
func (t *linkTable) dropPending(id linkID) *link {
	l := t.pending[id]
	delete(t.pending, id)
	return l
}

func (t *linkTable) anyPending() bool { return len(t.pending) > 0 }

func (t *linkTable) addAttached(l *link) { t.attached[l.linkID] = l }

func (t *linkTable) removeAttached(l *link) { delete(t.attached, l.linkID) }

func (t *linkTable) removeAllAttached() { clear(t.attached) }

// allAttached returns the attached links in order of their rails.
func (t *linkTable) allAttached() []*link {
	return slices.SortedFunc(maps.Values(t.attached), func(a, b *link) int { return cmp.Compare(a.rail, b.rail) })
}

// markLost records that a connection has ended. If it was still pending, it is never attached.
func (t *linkTable) markLost(id linkID) {
	delete(t.pending, id)
	if l := t.attached[id]; l != nil {
		l.lost = true
	}
}
