package session

import (
	"time"

	"railyard/endpoint/session/share"
)

// maxQueueWait is the longest silence that the data of other sessions explains.
const maxQueueWait = time.Second

// nicQueue tells a connection whose bulk data waits behind that of other sessions at its NIC from one that has fallen silent (rule 31).
// Pings do not show that queue: they may pass it, and it forms faster than they are answered.
//
// The sign is that the NIC keeps delivering the others' data, about as fast as it could deliver ours. A failed NIC delivers nothing, and
// one that serves only slower peers too little. Beyond a failure further on, it soon has delivered all that can have been ahead.
//
// Invariant: sending is set while the connection is among the senders of nic.
type nicQueue struct {
	nic     *share.NIC // nil: it shares none
	sending bool
	// began is share.NIC.Acked at the start of the wait for an Ack. moved is its value at movedAt, when it had last grown by a burst.
	began, moved uint64
	movedAt      time.Duration
}

// update must follow each change of the bytes in flight, and the fence.
func (q *nicQueue) update(g *Generation) {
	sending := q.nic != nil && (g.out.large > 0 || g.out.inFlight > inlineOp) && !g.life.fenced()
	switch {
	case sending == q.sending:
		return
	case sending:
		q.nic.AddSenders(1)
		q.restart(g.s.now, q.nic.Acked())
	default:
		q.nic.AddSenders(-1)
	}
	q.sending = sending
}

func (q *nicQueue) restart(now time.Duration, acked uint64) {
	q.began, q.moved, q.movedAt = acked, acked, now
}

// acked follows an Ack of so many bytes.
func (q *nicQueue) acked(g *Generation, bytes uint64) {
	if q.sending {
		q.restart(g.s.now, q.nic.AddAcked(bytes))
		q.update(g)
	}
}

// explainsUntil returns until when the data of other sessions explains that g has had no Ack, or 0 if it does not.
func (q *nicQueue) explainsUntil(g *Generation) time.Duration {
	if !q.sending {
		return 0
	}
	s, acked := g.s, q.nic.Acked()
	ahead := uint64(q.foreign(s)) * uint64(s.firstFlight())
	if acked-q.began >= ahead {
		return 0
	}
	if acked-q.moved >= maxBurst {
		q.moved, q.movedAt = acked, s.now
	}
	wait := g.twoBurstsTake()
	if wait == 0 { // if this NIC is only slower than another lane, the work is better off there too
		for other := range s.lanes.live() {
			wait = earliest(wait, other.twoBurstsTake())
		}
	}
	return min(q.movedAt+earliest(wait, s.cfg.StallWait), g.wait.since+maxQueueWait)
}

// twoBurstsTake returns how long g's NIC needs at most to deliver two bursts, or 0 if that is unknown.
func (g *Generation) twoBurstsTake() time.Duration {
	l := g.lane
	took := l.sendingTime(2 * maxBurst)
	// Unless the lane is saturated, its rate is only a lower bound. Light traffic may never measure one.
	if rate := max(float64(g.speed), l.path.BurstRate()); rate > 0 && !l.Saturated() {
		took = earliest(took, time.Duration(2*maxBurst/rate*float64(time.Second)))
	}
	return took
}

// excuses reports whether a suspect must be spared. That takes a NIC which has delivered a burst during its silence.
func (q *nicQueue) excuses(g *Generation) bool {
	return g.s.now < q.explainsUntil(g) && q.moved > q.began
}

// foreign returns how many connections of other sessions than s have bulk data in flight through the NIC. Those of s share its path, and
// fall silent with it.
func (q *nicQueue) foreign(s *Session) int {
	n := q.nic.Senders()
	for g := range s.lanes.live() {
		if g.nic.sending && g.nic.nic == q.nic {
			n--
		}
	}
	return n
}

// others returns how many other connections have bulk data in flight through the NIC.
func (q *nicQueue) others() int {
	switch {
	case q.nic == nil:
		return 0
	case q.sending:
		return q.nic.Senders() - 1
	}
	return q.nic.Senders()
}
