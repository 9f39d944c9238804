package session

import (
	"slices"
	"time"

	"railyard/wire"
)

// notifications tracks the peer's puts that carry a notification, which is delivered once all bytes of its put are stored (rule 16).
// The Notify frame and the chunks may arrive in any order. A record stays until the peer sends Forget, because a later Cancel must learn
// that the notification was delivered.
//
// Invariant: a chunk or Notify that would start a record beyond limit is a protocol error.
type notifications struct {
	puts  map[wire.OpID]*notifiedPut
	limit int // Config.PeerMaxOpen
}

// notifyState is what has become of a put's notification. Both later states are final.
type notifyState uint8

const (
	notifyWaiting notifyState = iota
	notifyDelivered
	notifyCanceled
)

type notifiedPut struct {
	state         notifyState
	stored, total uint64
	sized         bool      // a chunk has arrived, so total is known
	message       *Delivery // nil before the Notify frame, and in the later states
}

// checkLimit returns an error if a record of the put would exceed the operations that the peer may have open.
func (n *notifications) checkLimit(id wire.OpID) error {
	if len(n.puts) >= n.limit && n.puts[id] == nil {
		return protocolError("more than %d operations with notifications", n.limit)
	}
	return nil
}

func (n *notifications) obtain(id wire.OpID) *notifiedPut {
	p := n.puts[id]
	if p == nil {
		p = new(notifiedPut)
		n.puts[id] = p
	}
	return p
}

// addChunk counts size stored bytes of a put of total bytes. It returns the notification if that is due now.
func (n *notifications) addChunk(id wire.OpID, size int, total uint64) *Delivery {
	p := n.obtain(id)
	p.stored += uint64(size)
	p.total, p.sized = total, true
	return p.takeIfDue()
}

// addMessage records a put's notification, and returns it if it is due now.
func (n *notifications) addMessage(id wire.OpID, d *Delivery) (*Delivery, error) {
	p := n.obtain(id)
	if p.message != nil || p.state == notifyDelivered {
		return nil, protocolError("a second notification for operation %d", id)
	}
	if p.state == notifyCanceled {
		return nil, nil
	}
	p.message = d
	return p.takeIfDue(), nil
}

// pending returns a put's notification if that has arrived and waits for chunks, and otherwise nil.
func (n *notifications) pending(id wire.OpID) *Delivery {
	if p := n.puts[id]; p != nil {
		return p.message
	}
	return nil
}

// complete reports whether all bytes of the put are stored. p may be nil.
func (p *notifiedPut) complete() bool { return p != nil && p.sized && p.stored == p.total }

func (p *notifiedPut) takeIfDue() *Delivery {
	if p.message == nil || !p.complete() {
		return nil
	}
	d := p.message
	p.state, p.message = notifyDelivered, nil
	return d
}

// cancel suppresses a put's notification. It returns false if that has already been delivered, so that the put has succeeded.
func (n *notifications) cancel(id wire.OpID) bool {
	p := n.puts[id]
	if p == nil {
		return true
	}
	if p.state == notifyDelivered {
		return false
	}
	p.state, p.message = notifyCanceled, nil
	return true
}

func (n *notifications) forget(id wire.OpID) { delete(n.puts, id) }

// handleNotify processes the Notify frame of the peer's put.
func (r *frameReader) handleNotify(id wire.OpID, rec *wire.Record) error {
	g, s := r.g, r.g.s
	if err := s.notices.checkLimit(id); err != nil {
		return err
	}
	var d Delivery
	if err := g.records.decodeEnvelope(&d, rec); err != nil {
		return err
	}
	if s.tombs.has(id) {
		return nil
	}
	if s.intake.refuses(&d) && s.notices.puts[id].complete() { // otherwise a chunk is refused, and the peer bounds only those
		return g.acks.refuseNext(id, codeShuttingDown)
	}
	d.Payload, d.Headers, d.Owned = clone(rec.Payload), clone(rec.Headers), true
	due, err := s.notices.addMessage(id, &d)
	g.inbox.addNotification(due)
	return err
}

const (
	// forgetBatch is how many completed puts are worth a Forget frame of their own. Fewer wait for the next request,
	// or for Config.AckDelay.
	forgetBatch = 64
	// maxForget bounds the operations in one Forget frame.
	maxForget = 512
)

// forgetQueue tells the peer which of our puts with notifications it may forget. Until it has acknowledged that, they count towards
// Config.MaxOpen, which thus bounds the peer's records.
//
// Invariant: unconfirmed is len(ids) plus the operations in unacknowledged Forget frames, until the session is closed.
type forgetQueue struct {
	s             *Session
	ids           []wire.OpID
	deadline      time.Duration // when ids is sent at the latest; 0: no timer runs
	recallBackoff time.Duration // see recall_backoff.go
	unconfirmed   int
}

func (q *forgetQueue) add(id wire.OpID) {
	q.unconfirmed++
	q.ids = append(q.ids, id)
	switch s := q.s; {
	case len(q.ids) >= forgetBatch:
		q.flush()
	case q.deadline == 0:
		q.deadline = s.now + s.cfg.AckDelay
		s.fx.noteDeadline()
	}
}

// noteExtra counts a Forget of one operation that did not pass through ids. See sendQueue.replaceIfEnded.
func (q *forgetQueue) noteExtra() { q.unconfirmed++ }

// ack records that the peer has forgotten n operations.
func (q *forgetQueue) ack(n int) {
	q.unconfirmed -= n
	q.recallBackoff = 0
}

// requeue takes back the operations of a Forget that the peer did not apply.
func (q *forgetQueue) requeue(ids []wire.OpID) { q.ids = append(q.ids, ids...) }

// flush sends a Forget on the best lane. If no lane is up, operations.reofferAll calls it again when one is.
func (q *forgetQueue) flush() {
	if g := q.s.lanes.pick(0); g != nil {
		q.queueFrame(g)
		g.wake()
	}
}

// sendOn adds a Forget to a write that g is about to make anyway, if any operation is waiting.
func (q *forgetQueue) sendOn(g *Generation) {
	if len(q.ids) > 0 {
		q.queueFrame(g)
	}
}

func (q *forgetQueue) queueFrame(g *Generation) {
	n := min(len(q.ids), maxForget)
	ids := append([]wire.OpID(nil), q.ids[:n]...)
	g.queue.addCounted(item{kind: wire.KindForget, forget: &ids, frames: 1})
	q.ids, q.deadline = slices.Delete(q.ids, 0, n), 0
}

// expire flushes the queue if its deadline has passed.
func (q *forgetQueue) expire(now time.Duration) {
	if q.deadline != 0 && q.deadline <= now {
		q.deadline = 0
		q.flush()
	}
}

// discard empties the queue of a closed session.
func (q *forgetQueue) discard() { q.ids, q.deadline = nil, 0 }
