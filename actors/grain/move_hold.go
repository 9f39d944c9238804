package grain

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/codec"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor/local"
)

// This file decides which calls a moving grain holds, and for how long.

const (
	// timeoutHeader marks a future whose sender waits for it, and repeats it after a dead letter. It has the timeout in nanoseconds.
	timeoutHeader = "railyard-retry"

	// suspectPatience bounds the wait of a call that may add work only through a one-way message, since open work may need that call.
	suspectPatience = 3 * time.Second
	// releaseTick rounds the times at which held calls are served. Each time costs a search of all held calls.
	releaseTick = 10 * time.Millisecond
)

var (
	// callPatience is the part of its timeout for which a call can be held. The rest is left for serving the call.
	callPatience = fraction{3, 5}
	// lookupPatience is the same for a lookup, which needs less time afterwards.
	lookupPatience = fraction{4, 5}
	// untilStop is a time that no move reaches. A call that is held until then goes to the next activation.
	untilStop = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
)

type fraction struct{ numerator, denominator int }

func (f fraction) of(d time.Duration) time.Duration {
	return d / time.Duration(f.denominator) * time.Duration(f.numerator)
}

// callers describes those who send to the grains of a member.
type callers struct {
	// timeout is how long a call is taken to wait if it has no deadline.
	timeout time.Duration
	// mayBeRemote reports whether a message is of a type that other nodes can send.
	mayBeRemote func(message any) bool
	// elsewhere reports whether only other nodes still have the request of a call or future of this node.
	elsewhere func(sender *actor.PID) bool
	// progress is when a moving grain has last taken a message, by peerclock.
	progress atomic.Int64
}

// callTerms is what a call shows of its sender.
type callTerms struct {
	timeout time.Duration
	blocks  bool // the sender sends nothing more until it has its result, and tries again after a dead letter
}

type heldMessage struct {
	message any
	until   time.Time
}

// isRequest reports whether a message is from a call or a future. A batch does not count, because it follows its contents, which have run.
func isRequest(message any) bool {
	_, batch := actor.UnwrapEnvelopeMessage(message).(actor.MessageBatch)
	return !batch && local.KindOf(actor.UnwrapEnvelopeSender(message).GetId()).IsRequest()
}

func (c *callers) termsOf(call any) callTerms {
	header, _, sender := actor.UnwrapEnvelope(call)
	terms := callTerms{timeout: c.timeout}
	terms.blocks = local.KindOf(sender.Id) == local.Call
	if deadline, limited := codec.Deadline(header); limited {
		terms.timeout = time.Until(deadline)
	} else if text := header.Get(timeoutHeader); text != "" {
		nanoseconds, _ := strconv.ParseInt(text, 10, 64) // a call with a malformed header is not held
		terms.timeout = time.Duration(nanoseconds)
		terms.blocks = true
	}
	return terms
}

// take queues a message, or holds it.
func (m *move) take(message any) {
	s := m.stay
	if isRequest(message) {
		terms := m.callers.termsOf(message)
		until := m.holdUntil(m.patience(message, terms))
		if until.After(time.Now()) || m.afterCall && !m.busy() && terms.blocks { // an idle grain accepts no further job
			s.hold(heldMessage{message, until})
			return
		}
	} else if s.closed {
		m.drop(message, false)
		return
	}
	s.ready = append(s.ready, message)
}

// patience returns for how long a call may be held. A call that adds no work may not. Nor may a call whose sender goes on: holding it would
// end the sender's backpressure, and the sender would not try again.
func (m *move) patience(call any, terms callTerms) time.Duration {
	switch {
	case m.stay.closed, terms.blocks && m.slow[methodOf(call)]:
		return callPatience.of(terms.timeout)
	case terms.blocks && m.indirect && (m.afterCall || m.afterTurn) && m.life.WaitLimit == 0: // it would shed the burst that follows
		return min(callPatience.of(terms.timeout), suspectPatience)
	}
	return 0
}

// holdUntil returns when a call that arrives now is served, unless the grain stops first. A call that cannot wait for the limit gives the
// grain its patience from the beginning of the move. So a caller's later calls do not wait again.
func (m *move) holdUntil(patience time.Duration) time.Time {
	if time.Until(*m.limit.Load()) <= patience {
		return untilStop
	}
	return m.began.Add(patience).Truncate(releaseTick)
}

func (s *stay) hold(h heldMessage) {
	if len(s.held) == 0 || h.until.Before(s.due) {
		s.due = h.until
	}
	s.held = append(s.held, h)
}

// release makes the calls ready that are due.
func (s *stay) release() {
	now, all := time.Now(), s.held
	s.held = nil
	for _, h := range all {
		if h.until.After(now) {
			s.hold(h)
			continue
		}
		s.ready = append(s.ready, h.message)
		if request := local.RequestOf(h.message); request != nil {
			request.Requeue(peerclock.Now()) // being held is no overload
		}
	}
}

// setTimer wakes a busy grain at its limit, or when a held call is due.
func (m *move) setTimer() {
	s, at := m.stay, *m.limit.Load()
	if len(s.held) > 0 && s.due.Before(at) {
		at = s.due
	}
	switch {
	case s.timer == nil:
		s.timer = time.AfterFunc(time.Until(at), m.Wake)
	case !at.Equal(s.wakeAt):
		s.timer.Reset(time.Until(at))
	}
	s.wakeAt = at
}
