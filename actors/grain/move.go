package local

import (
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
	"railyard/rma"
)

// A grain that has to move goes on until it is idle, or its limit has come. To let it get idle, a call that may add work is held for as
// long as its caller can wait. docs/internals/cluster.md has the reasons.

const (
	// TimeoutHeader marks a future whose sender waits for it, and repeats it after a dead letter. It has the timeout in nanoseconds.
	TimeoutHeader = "railyard-retry"
	// AsyncSuffix ends the id of a call whose sender does not wait for it.
	AsyncSuffix = "z"

	// suspectPatience bounds the wait of a call that may add work only through a one-way message, since open work may need that call.
	suspectPatience = 3 * time.Second
	// maxLaps is how often an idle grain looks for further one-way messages. One that keeps sending to itself would never stop.
	maxLaps = 3
)

var errCutByMove = rma.Unknown(cause.Reword(ErrActorEnded, "the grain had to move before its Await had finished"))

// Callers describes those who send to the grains of a member.
type Callers struct {
	// Timeout is how long a call is taken to wait if it does not say so. Deadline returns the deadline in a call's headers.
	Timeout  time.Duration
	Deadline func(actor.ReadonlyMessageHeader) (time.Time, bool)
	// MayBeRemote reports whether a message is of a type that other nodes can send.
	MayBeRemote func(message any) bool
	// Elsewhere reports whether only other nodes still have the request of a call or future of this node.
	Elsewhere func(sender *actor.PID) bool
}

// Move is the part of a grain that decides when it stops. A nil Move belongs to a process without hooks.
type Move struct {
	life    *Life
	callers *Callers

	began   time.Time                 // set by Begin
	limit   atomic.Pointer[time.Time] // nil before Begin
	over    atomic.Bool
	lingers atomic.Bool // it has been found busy, and still takes messages

	owed atomic.Int32 // the calls that their handlers have left unanswered
	// followUp is set if the running handler has sent a message to the grain or its child, or has continued a job.
	followUp atomic.Bool

	// Owner of the rest: the actor's goroutine.
	slow     map[method]bool // the calls that have left the grain busy
	indirect bool            // a one-way message has done so
	// Whether the last call and the last continuation had a follow-up. If neither had, the grain's work does not come from its calls.
	afterCall, afterTurn bool
	dropped              bool  // a message is lost whose sender may have gone on
	stay                 *stay // nil unless it is moving
}

// method is the type of a call. Those of generated clients all have one type, and an index.
type method struct {
	message reflect.Type
	index   int32
}

// stay has the messages that a moving grain has taken from its mailbox, and has yet to handle.
type stay struct {
	ready []any
	held  []heldMessage
	due   time.Time // the earliest until in held
	timer *time.Timer

	lapping bool // a lap is in the mailbox
	quiet   bool // the grain has been idle since that was posted
	laps    int
	closed  bool // the application has poisoned the grain
}

type heldMessage struct {
	message any
	until   time.Time
}

// The messages that a Move posts to its own actor. A lap comes back after all that is in the mailbox.
type (
	departure struct{}
	lap       struct{}
)

// Movable marks an actor as a grain, whose callers try again elsewhere if they get a dead letter.
func Movable(process actor.Process, callers *Callers) *Move {
	l := follow(process)
	if l == nil {
		return nil
	}
	m := &Move{life: l, callers: callers}
	l.move.Store(m)
	return m
}

// Begin makes the grain stop once it has processed its mailbox and is idle. Call it at most once, and call End at the limit.
func (m *Move) Begin(limit time.Time) {
	m.began = time.Now()
	m.Shorten(limit)
	m.post(departure{})
}

// Shorten announces that End comes earlier.
func (m *Move) Shorten(limit time.Time) { m.limit.Store(&limit) }

// End makes the grain stop even if it is busy. It never blocks.
func (m *Move) End() {
	m.over.Store(true)
	m.wake()
}

// Reachable reports whether a lookup may return the grain after Begin. Unless the lookup is eager, it waits as a call would: whoever
// gets the PID may call it without a retry.
func (m *Move) Reachable(eager bool) bool {
	if m == nil || !m.lingers.Load() || m.over.Load() || protoactor.Stopping(m.life.process) {
		return false
	}
	return eager || !m.holdUntil(m.callers.Timeout/5*4).After(time.Now())
}

func (m *Move) post(message any) {
	l := m.life
	l.outbox.Post(l.System, l.Self, l.process, message)
}

func (m *Move) wake() {
	if m != nil && m.limit.Load() != nil {
		m.post(wakeUp{})
	}
}

// caller is what a message says about its sender.
type caller struct {
	timeout time.Duration
	// patience is how long its call can be held, and then still be served.
	patience time.Duration
	blocks   bool // it sends nothing more until it has its result, and tries again after a dead letter
}

// isCall reports whether a message is from a call or a future. A batch does not count, because it follows its contents, which have run.
func isCall(message any) bool {
	_, batch := actor.UnwrapEnvelopeMessage(message).(actor.MessageBatch)
	return !batch && strings.HasPrefix(actor.UnwrapEnvelopeSender(message).GetId(), "future$")
}

func (m *Move) callerOf(call any) caller {
	header, _, sender := actor.UnwrapEnvelope(call)
	c := caller{timeout: m.callers.Timeout}
	c.blocks = strings.HasPrefix(sender.Id, "future$.") && !strings.HasSuffix(sender.Id, AsyncSuffix)
	if deadline, limited := m.callers.Deadline(header); limited {
		c.timeout = time.Until(deadline)
		c.patience = c.timeout / 5 * 3
		return c
	}
	if text := header.Get(TimeoutHeader); text != "" {
		nanoseconds, _ := strconv.ParseInt(text, 10, 64) // a malformed one is not held
		c.timeout = time.Duration(nanoseconds)
		c.blocks = true
	}
	c.patience = c.timeout / 5 * 3
	return c
}

func methodOf(call any) method {
	message := actor.UnwrapEnvelopeMessage(call)
	m := method{message: reflect.TypeOf(message)}
	if generated, ok := message.(interface{ GetMethodIndex() int32 }); ok {
		m.index = generated.GetMethodIndex()
	}
	return m
}

// noteWork records that a message has left the grain busy.
func (m *Move) noteWork(message any) {
	switch {
	case m == nil:
	case !isCall(message):
		m.indirect = true
		m.life.InterceptSends(true)
	case m.slow == nil:
		m.slow = map[method]bool{methodOf(message): true}
	default:
		m.slow[methodOf(message)] = true
	}
}

// noteFollowUp records that the grain has given work to an actor. It is safe for concurrent use.
func (m *Move) noteFollowUp(to *actor.PID) {
	if m == nil {
		return
	}
	if rest, ok := strings.CutPrefix(to.GetId(), m.life.Self.Id); ok && (rest == "" || rest[0] == '/') {
		m.followUp.Store(true)
	}
}

// beforeHandler precedes each handler and continuation.
func (m *Move) beforeHandler() {
	if m != nil && m.followUp.Load() {
		m.followUp.Store(false)
	}
}

func (m *Move) afterContinuation() {
	if m != nil {
		m.afterTurn = m.followUp.Load()
	}
}

// needsGrain reports whether a request that the last handler has left open is for the grain or its child to answer.
func (m *Move) needsGrain(kept bool) bool { return kept || m != nil && m.followUp.Load() }

// afterHandler follows the handler of a message. request is nil unless the node tracks the message as one. open is false if it has ended.
func (m *Move) afterHandler(message any, request Request, open bool) {
	if m == nil || !isCall(message) {
		return
	}
	m.afterCall = m.followUp.Load()
	if open {
		m.noteUnanswered(message, request)
	}
}

// noteUnanswered follows a handler that may have left a call unanswered. request is nil for a future of this node.
func (m *Move) noteUnanswered(message any, request Request) {
	sender := actor.UnwrapEnvelopeSender(message)
	var future actor.Process
	if request == nil {
		if protoactor.Bound(sender) != nil { // a PID caches its process when it is answered
			return
		}
		var waits bool
		if future, waits = m.life.System.ProcessRegistry.GetLocal(sender.Id); !waits {
			return
		}
	}
	if m.callers.Elsewhere(sender) { // it is answered without the grain
		return
	}
	m.noteWork(message)
	answered := m.owe(m.callerOf(message).timeout)
	if request != nil {
		request.AfterEnd(answered)
	} else if !protoactor.AfterFuture(future, answered) {
		answered()
	}
}

// owe counts an unanswered call until its result is called, or the timeout has passed.
func (m *Move) owe(timeout time.Duration) (answered func()) {
	settle := func() {
		if m.owed.Add(-1) == 0 {
			m.wake()
		}
	}
	m.owed.Add(1)
	timer := time.AfterFunc(timeout, settle)
	return func() {
		if timer.Stop() {
			settle()
		}
	}
}

func (m *Move) busy() bool { return m.life.jobs.Load() > 0 || m.owed.Load() > 0 }

// admit takes a message from the mailbox, and returns the one that the grain gets now, or nil.
func (m *Move) admit(message any) any {
	switch message.(type) {
	case departure:
		m.stay = new(stay)
		message = wakeUp{}
	case lap:
		if m.stay != nil {
			m.stay.lapping = false
		}
		message = wakeUp{}
	}
	_, own := message.(wakeUp)
	switch {
	case protoactor.Ending(m.life.Context()):
		m.returnAll()
		if own || m.passesStop(message) {
			return message
		}
		m.drop(message)
		return nil
	case m.stay == nil && m.over.Load(): // its time is up before it has reached the departure
		if !own {
			m.drop(message)
		}
		return m.stop()
	case m.stay == nil:
		return message
	case !own:
		m.take(message)
	}
	return m.next()
}

// passesStop reports whether a grain gets a message after Stopping, as it would in protoactor while its children stop. It has saved its
// state by then, so only those may still ask it anything.
func (m *Move) passesStop(message any) bool {
	if sender := actor.UnwrapEnvelopeSender(message); sender != nil {
		return !m.life.stopped.Load() && strings.HasPrefix(sender.Id, m.life.Self.Id+"/")
	}
	return m.life.stopped.Load() || !m.dropped || !m.callers.MayBeRemote(actor.UnwrapEnvelopeMessage(message))
}

func (m *Move) drop(message any) {
	m.dropped = m.dropped || !isCall(message) || !m.callerOf(message).blocks
	m.life.leave(message)
}

// take queues a message, or holds it.
func (m *Move) take(message any) {
	s := m.stay
	if isCall(message) {
		until := m.holdUntil(m.patience(message))
		if until.After(time.Now()) || m.afterCall && !m.busy() && m.callerOf(message).blocks { // an idle grain accepts no further job
			s.hold(heldMessage{message, until})
			return
		}
	} else if s.closed {
		m.drop(message)
		return
	}
	s.ready = append(s.ready, message)
}

// patience returns for how long a call may be held. One that adds no work may not. Nor may one whose sender goes on: that would end the
// sender's backpressure, and it would not try again.
func (m *Move) patience(call any) time.Duration {
	switch c := m.callerOf(call); {
	case m.stay.closed, c.blocks && m.slow[methodOf(call)]:
		return c.patience
	case c.blocks && m.indirect && (m.afterCall || m.afterTurn) && m.life.WaitLimit == 0: // it would shed the burst that follows
		return min(c.patience, suspectPatience)
	}
	return 0
}

// holdUntil returns when a call that arrives now is served, unless the grain stops first. If it cannot wait for the limit, it gives the
// grain its patience from the beginning of the move. So a caller's later calls do not wait again.
func (m *Move) holdUntil(patience time.Duration) time.Time {
	if limit := m.limit.Load(); time.Until(*limit) <= patience {
		return limit.Add(time.Hour)
	}
	return m.began.Add(patience).Truncate(10 * time.Millisecond) // each time costs a search of all held calls
}

func (s *stay) hold(h heldMessage) {
	if len(s.held) == 0 || h.until.Before(s.due) {
		s.due = h.until
	}
	s.held = append(s.held, h)
}

// release makes the calls ready that are due.
func (m *Move) release() {
	s, now := m.stay, time.Now()
	all := s.held
	s.held = nil
	for _, h := range all {
		if h.until.After(now) {
			s.hold(h)
			continue
		}
		s.ready = append(s.ready, h.message)
		if request := requestOf(h.message); request != nil {
			request.Requeue(peerclock.Now()) // being held is no overload
		}
	}
}

// next returns the message that a moving grain gets now, or nil.
func (m *Move) next() any {
	s, busy := m.stay, m.busy()
	if busy && len(s.held) > 0 && !s.due.After(time.Now()) {
		m.release()
	}
	quiet := !busy && len(s.ready) == 0
	// No lap begins after a third of the time. A steady backlog makes each long, and a loop begins a job in each.
	enough := time.Since(m.began) > m.limit.Load().Sub(m.began)/3 || s.laps >= maxLaps
	switch {
	case m.over.Load(), s.closed && (!busy || len(s.ready) > 0):
		return m.stop()
	case !busy && !s.lapping && (quiet && s.quiet || enough && len(s.ready) <= 1):
		return m.stop()
	case !s.lapping && (!busy || len(s.ready) > 0):
		s.beginLap(busy)
		m.post(lap{})
	}
	s.quiet = s.quiet && quiet
	if busy {
		m.lingers.Store(true)
		m.setTimer()
	}
	return m.pop()
}

func (s *stay) beginLap(busy bool) {
	s.lapping = true
	s.quiet = true
	if !busy {
		s.laps++
	}
}

func (m *Move) setTimer() {
	switch s := m.stay; {
	case len(s.held) == 0:
	case s.timer == nil:
		s.timer = time.AfterFunc(time.Until(s.due), m.wake)
	default:
		s.timer.Reset(time.Until(s.due))
	}
}

// pop returns the first ready message, or nil. After a PoisonPill the grain gets no more, but its Awaits keep their time: it may only
// have found itself unused because its calls are held.
func (m *Move) pop() any {
	s := m.stay
	if len(s.ready) == 0 {
		return nil
	}
	message := s.ready[0]
	s.ready[0] = nil
	s.ready = s.ready[1:]
	if _, poison := actor.UnwrapEnvelopeMessage(message).(*actor.PoisonPill); poison {
		s.closed = true
		return nil
	}
	return message
}

func (m *Move) stop() any {
	m.returnAll()
	return &actor.PoisonPill{}
}

// returnAll ends the stay, and sends the callers that it has kept waiting to the next activation.
func (m *Move) returnAll() {
	if m == nil || m.stay == nil {
		return
	}
	s := m.stay
	m.stay = nil
	m.lingers.Store(false) // first, or the callers would be sent here again
	if s.timer != nil {
		s.timer.Stop()
	}
	for _, message := range s.ready {
		m.drop(message)
	}
	for _, h := range s.held {
		m.drop(h.message)
	}
}

// explainEnd returns the error for the sender of a request whose Await has ended with its actor. If the move has cut that off, it also
// fails a future of this node, which would otherwise time out.
func (m *Move) explainEnd(sender *actor.PID) error {
	if m == nil || !m.over.Load() {
		return errActorEnded
	}
	if sender.GetAddress() == m.life.Self.Address {
		future, _ := m.life.System.ProcessRegistry.GetLocal(sender.Id)
		go protoactor.FailFuture(future, errCutByMove)
	}
	return errCutByMove
}
