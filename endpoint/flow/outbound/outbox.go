package outbound

import (
	"cmp"
	"container/list"
	"errors"
	"iter"
	"sync/atomic"
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/endpoint/session"
	"railyard/rma"
)

// ErrStopped means that the outbox's session is ending. The message was not sent, and may be tried in the next session.
var ErrStopped = errors.New("the session has ended")

// Owner is the caller's object behind an Outbox or a Route.
type Owner interface {
	// Address returns the address in the peer's PIDs for an outbox, and the address that senders use for a route.
	Address() string
}

// Config is what an Outbox is made of.
type Config struct {
	Owner   Owner
	Session *session.Session
	Budget  *Budget
	// Control lists the ids of control actors; a trailing * matches any suffix. If it is nil, no credit is reserved.
	Control []string
}

// Outbox passes messages to one session as the peer's credit allows, and queues those that have to wait.
//
//	running ──Drain──▶ draining ──Close──▶ closed ──Stop──▶ stopped ──Abandon──▶ empty
//
// Drain and Close may be skipped. Only Stopped and Owner may be called without the session's lock. After any other call, the caller
// carries out the session's effects and checks Deadline.
type Outbox struct {
	s       *session.Session
	budget  *Budget
	owner   Owner
	address string
	control []string
	used    usedAddress
	link    link // Owner: the lobby's lock
	held    heldReceipts

	starting bool // as last announced
	draining bool
	closed   bool
	drainAt  time.Duration
	leaving  leaving
	peer     presence.Session
	stopped  atomic.Bool
	cause    error // set with stopped

	credit   credit
	window   peerWindow
	queues   queues
	priority priority
	unacked  unacked
	parking  turnover
	reasons  reasons
	chain    chain
	full     uint64 // sends that found no credit
	flushed  uint64 // the serial of the last entry that a flush has waited for
	interned int    // how many names it has interned

	// refused holds accepted messages that the session rejected because it is ending. Abandon returns them.
	refused []*entry
	// watched lists the waiters that want to hear when their target stalls. Tick checks them at reviewAt.
	watched  list.List
	reviewAt time.Duration
	// unverified holds, by address, the notifications that wait for AddressChecked.
	unverified map[string][]*Notification
}

// NewOutbox returns an empty outbox.
func NewOutbox(cfg Config) *Outbox {
	return &Outbox{
		s: cfg.Session, budget: cfg.Budget, owner: cfg.Owner, address: cfg.Owner.Address(), control: cfg.Control,
		unacked: unacked{pool: &cfg.Budget.unacked},
	}
}

// Owner returns Config.Owner.
func (o *Outbox) Owner() Owner { return o.owner }

// MaxPause bounds how long a sender that can wait pauses after its message was taken.
const MaxPause = 10 * time.Millisecond

// Send passes a message to the session if it has credit. Without credit it returns an error that wraps rma.ErrWindowFull, unless the
// message can be parked, or has the mode Overflow and fits that budget. pause asks the sender to wait for the session's next Room effect,
// or MaxPause.
func (o *Outbox) Send(now time.Duration, m *Message) (pause bool, err error) {
	if o.stopped.Load() {
		return false, ErrStopped
	}
	if o.trails(m) {
		o.trail(now, m.accept(o.address, m.keepPayload()), o.s.TakeTicket())
		return false, nil
	}
	err = o.admit(now, m, session.Ticket{})
	if err == nil {
		return m.Wait.Waits() && m.Receipt == nil && o.s.Ahead(m.Target.Cache.name), nil // a pause would not end with a future
	}
	if !errors.Is(err, rma.ErrWindowFull) {
		return false, err
	}
	var a *Accepted
	if o.keepsAtOnce(now, m, err) {
		a = o.park(m)
	}
	if a == nil && m.Wait == Overflow {
		a, err = o.budget.overflow(m, o.address)
	}
	if a == nil {
		return false, err
	}
	o.pushAccepted(now, a, o.s.TakeTicket())
	return false, nil
}

// HasCredit reports whether a message that needs credit would get it now.
func (o *Outbox) HasCredit(m *Message) bool {
	if o.stopped.Load() {
		return false
	}
	m.Target.Cache.bind(o.s)
	return o.obstacle(&m.Target, m.Cost()) == nil
}

// admit passes a message to the session. If the message has to wait, the error wraps rma.ErrWindowFull.
func (o *Outbox) admit(now time.Duration, m *Message, ticket session.Ticket) error {
	if o.defers(m) {
		return ErrPeerLeaving
	}
	return o.admitHere(now, m, ticket)
}

// admitHere is admit for a message for which the lobby has chosen this session, even if the peer has announced its end since.
func (o *Outbox) admitHere(now time.Duration, m *Message, ticket session.Ticket) error {
	if !m.System {
		if o.closed && m.Wait != Overflow {
			return rma.ErrShutdown
		}
		m.Target.Cache.bind(o.s)
		if why := o.obstacle(&m.Target, m.Cost()); why != nil {
			return o.refusal(now, m, why)
		}
	}
	return o.transmit(now, m, ticket)
}

// refusal returns the error for a message that has met an obstacle. Errors that waiting cannot cure come first.
func (o *Outbox) refusal(now time.Duration, m *Message, why error) error {
	var msg session.Message
	m.encode(now, o, &msg)
	if err := o.s.Check(&msg); err != nil {
		return err
	}
	if o.draining {
		return rma.ErrShutdown
	}
	o.full++
	o.noteBlocked(now, &m.Target, m.Cost(), why)
	o.tellDemand(now)
	return &creditError{why, o.credit.inFlight(&m.Target)}
}

// transmit passes a message to the session and charges its target.
func (o *Outbox) transmit(now time.Duration, m *Message, ticket session.Ticket) error {
	var msg session.Message // filled in place, because a composite literal would be built and then copied
	m.encode(now, o, &msg)
	cost := m.Cost()
	borrows := !m.System && m.Target.Cache.Once && o.creditShortage(&m.Target, cost) != nil
	msg.Ticket, msg.System = ticket, m.System || borrows
	msg.Checkpoint = m.Heap > plainGrowth*cost && !m.System && o.checkpointDue(m, cost)
	if m.Loan != nil {
		m.Loan.borrower, msg.Loan = o, &m.Loan.Loan
	}
	if err := o.s.Send(now, &msg); err != nil {
		return err
	}
	if m.Receipt != nil {
		m.Receipt.transmitted(o, now, len(m.Payload))
	}
	if m.System {
		return nil
	}
	o.used.note(cmp.Or(m.Via, o.address), m.Target.S)
	if borrows {
		o.credit.borrow(now, o.s, m.Target.S, cost)
	}
	o.credit.charge(now, o.s, &m.Target, cost)
	o.window.spend(m.Target.S, cost)
	if o.unacked.due(cost) {
		o.unacked.measure(now, o.unacknowledged())
	}
	if o.Waiting() {
		o.admitted(now, m.Target.S, cost)
	}
	return nil
}

// TakeTicket makes later flushes wait for a message that the lobby holds although its route leads to this outbox.
func (o *Outbox) TakeTicket(a *Accepted) {
	if !o.stopped.Load() && !o.defersRequest(&a.Message) {
		a.issuer, a.ticket = o, o.s.TakeTicket()
	}
}

// DropTicket lets flushes go on without a message that has left the lobby for somewhere else. The outbox must be the message's Issuer.
func (o *Outbox) DropTicket(a *Accepted) {
	if !o.stopped.Load() {
		o.s.DropTicket(a.ticket)
	}
}

// Adopt takes a message from the lobby, and queues it if there is no credit. After an error, the caller reports it as undelivered.
func (o *Outbox) Adopt(now time.Duration, a *Accepted) error {
	queued := false
	defer func() { // also if the session panics: the budget outlives it
		if !queued {
			o.budget.release(a)
		}
	}()
	if o.stopped.Load() {
		return o.cause
	}
	var ticket session.Ticket
	if a.issuer == o {
		ticket = a.ticket
	}
	if a.isRequest() {
		a.Receipt.Sign(o)
	}
	err, push := rma.ErrWindowFull, o.trail
	if !o.trails(&a.Message) {
		err, push = o.admitHere(now, &a.Message, ticket), o.pushAccepted
	}
	if errors.Is(err, rma.ErrWindowFull) {
		if a.issuer != o {
			ticket = o.s.TakeTicket()
		}
		push(now, a, ticket)
		queued, err = true, nil
	}
	if err == nil && a.issuer == o {
		a.issuer = nil
	}
	return err
}

func (o *Outbox) pushAccepted(now time.Duration, a *Accepted, ticket session.Ticket) {
	a.Receipt.Sign(o)
	a.Receipt.queued(now)
	o.push(now, &entry{target: a.Target, cost: a.Cost(), accepted: a, ticket: ticket})
}

// push queues an entry that has met an obstacle.
func (o *Outbox) push(now time.Duration, e *entry) {
	first := o.queues.push(now, e)
	if first && o.priority.entry == nil && errors.Is(o.shortage(&e.target, e.cost), errWindow) {
		o.priority = priority{entry: e}
	}
	o.s.AwaitRoom()
}

// remove takes an entry out of its queue, and reports whether it was the first there.
func (o *Outbox) remove(e *entry) (first bool) {
	first = o.queues.remove(e)
	if e.accepted != nil {
		o.budget.release(e.accepted)
	}
	if e.waiter != nil {
		o.unwatch(e.waiter)
	}
	if o.priority.entry == e {
		o.priority = priority{}
	}
	return first
}

// Serve passes every queued entry that has credit to the session, oldest first. The caller calls it on each Room effect.
func (o *Outbox) Serve(now time.Duration) {
	if o.stopped.Load() {
		return
	}
	if o.credit.marksDue(o.s) {
		o.credit.markNotifications(now, o.s)
	}
	o.window.demand.Oldest, o.window.demand.Least = 0, 0
	o.unacked.measure(now, o.unacknowledged())
	if o.Waiting() && !o.peer.Has(presence.Closing) { // otherwise they could cross the goodbye, and their outcome would be unknown
		o.serveQueues(now)
	}
	o.tellDemand(now)
}

func (o *Outbox) serveQueues(now time.Duration) {
	// Entries older than the one with priority must not be held back for it, so it is chosen again when the scan reaches it.
	before := o.priority
	o.priority = priority{}
	for e := range o.queues.heads() {
		why := o.entryShortage(e)
		if why == nil {
			o.dispatch(now, e)
			continue
		}
		o.noteBlocked(now, &e.target, e.cost, why)
		switch {
		case o.priority.entry != nil || !errors.Is(why, errWindow):
		case e == before.entry:
			o.priority = before
		default:
			o.priority = priority{entry: e}
		}
	}
	o.s.AwaitRoom()
}

// serveTarget is Serve for one target's queue, while no entry has priority.
func (o *Outbox) serveTarget(now time.Duration, target string) {
	for q := o.queues.byTarget[target]; q != nil; q = o.queues.byTarget[target] {
		e := q.head()
		if why := o.entryShortage(e); why != nil {
			o.noteBlocked(now, &e.target, e.cost, why)
			break
		}
		o.dispatch(now, e)
	}
	o.tellDemand(now)
}

// dispatch passes the first entry of a queue to the session.
func (o *Outbox) dispatch(now time.Duration, e *entry) {
	switch {
	case e.notification != nil:
		o.remove(e)
		o.chargeNotification(now, e.notification)
		o.s.Resume(now, e.notification.put, nil)
	case e.waiter != nil:
		o.finish(e.waiter, o.transmit(now, &e.waiter.message, session.Ticket{}))
	default:
		err := o.transmit(now, &e.accepted.Message, e.ticket)
		o.remove(e)
		if err != nil {
			o.refused = append(o.refused, e)
		}
	}
}

// Deadline returns when to call Tick, or 0 if there is no need.
func (o *Outbox) Deadline() time.Duration {
	at := earlier(o.priority.holdUntil, o.unacked.measureAt)
	if o.reviewing() {
		return earlier(at, o.reviewAt)
	}
	return at
}

// reviewing reports whether something waits that a stall or a stuck target may release.
func (o *Outbox) reviewing() bool { return o.watched.Len() > 0 || o.queues.terminated > 0 }

// earlier returns the earlier of two deadlines, where 0 means none.
func earlier(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// Tick does what is due. An early call is harmless.
func (o *Outbox) Tick(now time.Duration) {
	if at := o.unacked.measureAt; at != 0 && now >= at {
		o.unacked.measureAt = 0
		o.Serve(now)
	}
	if until := o.priority.holdUntil; until != 0 && now >= until {
		o.reviewHold(now)
	}
	if o.reviewing() && now >= o.reviewAt {
		o.reviewWaiters(now)
		o.passStuck(now)
	}
}

// Waiting reports whether anything is queued.
func (o *Outbox) Waiting() bool { return len(o.queues.all) > 0 }

// Kept yields the accepted messages that wait for credit.
func (o *Outbox) Kept() iter.Seq[*Accepted] {
	return func(yield func(*Accepted) bool) {
		for _, q := range o.queues.all {
			for at := q.entries.Front(); at != nil; at = at.Next() {
				if a := at.Value.(*entry).accepted; a != nil && !yield(a) {
					return
				}
			}
		}
	}
}

// Free returns how many bytes of the peer's maximum window are unused.
func (o *Outbox) Free() uint64 { return o.credit.free(o.s) }

// Full returns how many sends have found no credit.
func (o *Outbox) Full() uint64 { return o.full }

// Drain begins a shutdown. Messages that were accepted are still sent. Those whose senders wait were not accepted, and fail with
// rma.ErrShutdown, as does any later one that finds no credit.
func (o *Outbox) Drain(now time.Duration) {
	o.draining, o.drainAt = true, now
	for _, e := range o.queues.entries() {
		if e.waiter != nil {
			o.finish(e.waiter, rma.ErrShutdown)
		}
	}
	o.Serve(now)
}

// Close follows Drain, and refuses all further messages of the application. The peer still gets its credit back.
func (o *Outbox) Close() { o.closed = true }

// Stop ends the outbox's use of the session, and the lobby's use of the outbox. Only the first cause counts.
func (o *Outbox) Stop(cause error) {
	if !o.stopped.Load() {
		o.cause = cause
		o.stopped.Store(true)
	}
}

// Stopped reports whether Stop has been called.
func (o *Outbox) Stopped() bool { return o.stopped.Load() }

// Abandon empties a stopped outbox once its session is closed. Waiting senders get ErrStopped. The accepted messages, none of which has
// left this node, are returned in order for the caller to report.
func (o *Outbox) Abandon() (undelivered []*Accepted) {
	for _, e := range o.refused {
		undelivered = append(undelivered, e.accepted)
	}
	o.refused = nil
	o.unacked.release()
	for _, e := range o.queues.entries() {
		if e.waiter != nil {
			o.finish(e.waiter, ErrStopped)
			continue
		}
		o.remove(e)
		if e.accepted != nil {
			undelivered = append(undelivered, e.accepted)
		}
	}
	return undelivered
}
