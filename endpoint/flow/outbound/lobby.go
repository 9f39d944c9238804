package outbound

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// LobbyConfig is what a Lobby is made of.
type LobbyConfig struct {
	Budget *Budget
	// Window is this node's own, in bytes. A peer's is not known before the handshake, so each waitlist may take half of this one.
	Window uint64
	// MaxRoutes is how many routes the lobby keeps before it evicts idle ones.
	MaxRoutes int
	// NodeAt returns the node that the address book has for an address, or "".
	NodeAt func(address string) string
	// Pace is set if senders that can wait follow rma.ErrWindowFull with a wait.
	Pace bool
	// Limits say how long an absent peer is waited for.
	Limits presence.Limits
}

// Lobby holds the messages that wait for a session, in one waitlist for each address.
//
// A waitlist has one resolver: the caller's task that connects to the address. Send says when to start it. It reports each attempt
// (BeginAttempt, then Identified or AttemptFailed), and its result (Link and TakeReady, or GiveUp). It repeats until Resolved lets it end.
type Lobby struct {
	cfg LobbyConfig
	// version changes whenever a waitlist may have come to concern another outbox. Senders read it without the lock; see Route.Direct.
	version  atomic.Uint64
	serial   uint64 // puts messages, connection attempts and links into one order
	returned uint64 // counts the messages that sessions have returned
	closed   bool
	changed  bool

	waitlisted []*Route // the routes that have messages, by Route.index
	table      routeTable
	peers      *presence.Table
	rechecks   []*Route // see TakeRechecks
}

// NewLobby returns an empty lobby.
func NewLobby(cfg LobbyConfig) *Lobby {
	l := &Lobby{cfg: cfg, serial: firstSerial, table: routeTable{byAddress: make(map[string]*Route)}}
	l.peers = presence.NewTable(cfg.Limits, addresses{l})
	return l
}

// waitlist is one route's messages, oldest first.
type waitlist struct {
	messages []*Accepted
	targets  []string          // the keys of oldest
	oldest   map[string]uint64 // by target, the serial of its first message
	bytes    uint64            // their cost
	parked   uint64            // the sum of Accepted.parked
	fullAt   time.Duration     // when it filled, or 0 if it has refused no message
	replyAt  uint64            // the serial of the newest reply; see Lobby.HasReply
	// recheckedAt is when a new attempt was last asked for, because the waitlist was full or about to be.
	recheckedAt time.Duration
}

func (b *waitlist) add(a *Accepted) {
	if b.oldest == nil {
		b.oldest = make(map[string]uint64)
	}
	if b.oldest[a.Target.S] == 0 {
		b.oldest[a.Target.S], b.targets = a.serial, append(b.targets, a.Target.S)
	}
	b.messages = append(b.messages, a)
	b.bytes += a.Cost()
	b.parked += a.parked
	if a.IsReply() {
		b.replyAt = a.serial
	}
}

// Placement says where a message goes, and what the caller has to do for it.
type Placement struct {
	// Outbox is the one that the route leads to, or nil. If Held is nil, the caller sends the message to it.
	Outbox *Outbox
	// Held is the lobby's copy. If Outbox is set too, the caller passes it to [Outbox.TakeTicket] before it releases the lobby's lock.
	Held *Accepted
	// Resolve, if not nil, is the route whose resolver the caller must start.
	Resolve *Route
}

// ErrNoSession refuses a message with NeedsSession. Its sender connects, and tries again.
var ErrNoSession = cause.New("the session has ended", rma.ErrEndpointDown)

// Send adds a message to the route's waitlist, unless an outbox can take it right away. If the waitlist is full, the error wraps
// rma.ErrWindowFull, and the sender may try again after the next change (see Changed).
func (l *Lobby) Send(now time.Duration, r *Route, m *Message) (Placement, error) {
	r = l.table.restore(r)
	o := r.Outbox()
	switch {
	case o == nil && m.NeedsSession:
		return Placement{}, ErrNoSession
	case o == nil:
	case o.defers(m):
		if m.isRequest() && (m.Wait == Blocking || o.peer.Has(presence.Blocked)) {
			return Placement{}, ErrPeerLeaving
		}
	case !l.holds(now, o, m.Target.S):
		return Placement{Outbox: o}, nil
	}
	a, err := l.accept(now, r, m)
	if err != nil {
		return Placement{}, err
	}
	a.serial = l.nextSerial()
	l.hold(r, a)
	l.changed = l.changed || o != nil && o.peer.Leaving() && !o.defers(m) // it does not wait with the requests for the next process
	return Placement{Outbox: o, Held: a, Resolve: r.startResolver(now)}, nil
}

// hold appends a message to a route's waitlist.
func (l *Lobby) hold(r *Route, a *Accepted) {
	if len(r.waitlist.messages) == 0 {
		r.index, l.waitlisted = len(l.waitlisted), append(l.waitlisted, r)
		l.invalidate()
	}
	r.waitlist.add(a)
}

// startResolver returns the route if the caller must start its resolver, or nil if one is running.
func (r *Route) startResolver(now time.Duration) *Route {
	if r.resolving {
		return nil
	}
	r.resolving, r.failed, r.usedAt = true, 0, now
	return r
}

// ErrConnecting asks a sender that can wait to try again at [Lobby.PacingEnds], even if nothing has Changed.
var ErrConnecting = cause.Reword(rma.ErrWindowFull, "the connection is about to come up")

// aheadDivisor sets how far such a sender may run ahead of a connection attempt that looks promising: by 1/64 of the window. Without a
// bound, a short job would finish before it could learn that its target has a backlog.
const aheadDivisor = 64

// PacingEnds returns until when the route's first attempt looks promising: for its grace period, or a little longer if a node has answered.
// It does not once the message's sender would give up.
func (l *Lobby) PacingEnds(r *Route, m *Message) time.Duration {
	r = cmp.Or(l.Find(r.address), r)
	if r.failed != 0 {
		return 0
	}
	ends := r.usedAt + r.grace
	if r.node != "" {
		ends += growsWithin
	}
	return min(ends, l.deadline(r, m))
}

// paces reports whether a sender that is ahead of the connection must wait for it.
func (l *Lobby) paces(now time.Duration, r *Route, m *Message) bool {
	return l.cfg.Pace && m.Wait.Waits() && now < l.PacingEnds(r, m)
}

// accept copies a message for the route's waitlist. An empty waitlist takes a message of any size.
func (l *Lobby) accept(now time.Duration, r *Route, m *Message) (*Accepted, error) {
	switch waiting, name := r.waitlist.bytes, max(len(m.Target.S), len(m.Sender.S), len(m.Type.S)); {
	case name > wire.MaxName: // the session would refuse it, but only once there is one
		return nil, cause.Reword(rma.ErrTooLarge, "a name of %d bytes in a message; the limit is %d", name, wire.MaxName)
	case l.closed:
		return nil, rma.ErrShutdown
	case waiting > 0 && waiting+m.Cost() > l.cfg.Window/aheadDivisor && l.paces(now, r, m):
		return nil, ErrConnecting
	case waiting == 0 || waiting+m.Cost() <= l.cfg.Window/2:
		if a := l.cfg.Budget.park(m, r.address, r.waitlist.parked, waiting == 0); a != nil {
			return a, nil
		}
	}
	if m.System || m.Wait == Overflow {
		return l.cfg.Budget.overflow(m, r.address)
	}
	l.noteFull(now, r, m)
	if m.IsReply() {
		r.waitlist.replyAt = l.nextSerial()
	}
	return nil, cause.Reword(rma.ErrWindowFull, "%d bytes of messages are already waiting for a connection", r.waitlist.bytes)
}

// take removes the matching messages from a route's waitlist and returns them.
func (l *Lobby) take(r *Route, match func(*Accepted) bool) (taken []*Accepted) {
	all, fullAt := r.waitlist.messages, r.waitlist.fullAt
	r.waitlist = waitlist{}
	for _, a := range all {
		if match(a) {
			taken = append(taken, a)
		} else {
			r.waitlist.add(a)
		}
	}
	if len(taken) == 0 {
		r.waitlist.fullAt = fullAt
		return nil
	}
	l.changed = true
	if len(taken) == len(all) {
		end := len(l.waitlisted) - 1
		last := l.waitlisted[end]
		last.index, l.waitlisted[r.index] = r.index, last
		l.waitlisted = slices.Delete(l.waitlisted, end, end+1)
	}
	return taken
}

func (l *Lobby) nextSerial() uint64 {
	l.serial++
	return l.serial
}

// invalidate sends all senders through the lobby again, until each has found that no waitlist concerns its outbox.
func (l *Lobby) invalidate() {
	l.version.Add(1)
	l.changed = true
}

// Changed reports whether anything has happened since its last call that could end a wait for the lobby.
func (l *Lobby) Changed() bool {
	changed := l.changed
	l.changed = false
	return changed
}

// Touch makes the next call of Changed report true.
func (l *Lobby) Touch() { l.changed = true }

// BeginAttempt numbers an attempt to connect a route. It also returns the node that last answered at the address, or "".
func (l *Lobby) BeginAttempt(r *Route) (attempt uint64, node string) { return l.nextSerial(), r.node }

// Identified records which node answers at the route's address. self says that it is this node.
func (l *Lobby) Identified(r *Route, node string, self bool) {
	r.node, r.self = node, self
	l.invalidate()
}

// AttemptFailed records that no node answered an attempt of the route's resolver.
func (l *Lobby) AttemptFailed(r *Route, attempt uint64) {
	r.failed, l.changed = attempt, true
}

// Link makes a route lead to an outbox whose session is up. It returns the routes whose resolvers should make their next attempt now.
func (l *Lobby) Link(now time.Duration, r *Route, o *Outbox) (hurry []*Route) {
	r = l.table.restore(r)
	if r.to.Load() == o || o.Stopped() {
		return nil
	}
	l.invalidate()
	r.node, r.self = o.address, false
	r.to.Store(o)
	l.peers.Connected(now, o.address, r.address)
	hurry = append(hurry, r)
	if o.link.serial != 0 {
		return hurry
	}
	o.link.serial, o.link.at = l.nextSerial(), now
	// The grace period of unidentified addresses starts now. One that is backing off would sleep through it, and then be overtaken.
	for _, other := range l.waitlisted {
		if _, until := l.MayLead(now, other, o); until != 0 {
			hurry = append(hurry, other)
		}
	}
	return hurry
}

// Release makes the lobby forget that an address leads to an outbox's node, which no longer has it. The next message starts a resolver.
func (l *Lobby) Release(address string, o *Outbox) {
	r := l.Find(address)
	if r == nil || r.node != o.address {
		return
	}
	l.invalidate()
	r.node, r.failed = "", 0
	r.to.CompareAndSwap(o, nil)
	l.table.remove(r)
}

// GiveUp removes the messages that were in the route's waitlist when a failed attempt began, for the caller to report. Later ones deserve
// an attempt of their own.
func (l *Lobby) GiveUp(r *Route, attempt uint64) []*Accepted {
	return l.giveUp(r, func(a *Accepted) bool { return a.serial <= attempt })
}

func (l *Lobby) giveUp(r *Route, match func(*Accepted) bool) []*Accepted {
	taken := l.take(r, match)
	for _, a := range taken {
		l.cfg.Budget.release(a)
	}
	return taken
}

// GiveUpUnlinked empties the waitlist of every route that leads to no outbox. It returns their messages for the caller to report.
func (l *Lobby) GiveUpUnlinked() (taken []*Accepted) {
	for _, r := range l.Waitlisted() {
		if r.Outbox() == nil {
			taken = append(taken, l.GiveUp(r, math.MaxUint64)...)
		}
	}
	return taken
}

// GiveUpDeferred removes the requests that wait for the next process of an outbox's peer. It returns them for the caller to report.
func (l *Lobby) GiveUpDeferred(o *Outbox) (taken []*Accepted) {
	for _, r := range l.Waitlisted() {
		if r.Outbox() == o {
			taken = append(taken, l.giveUp(r, func(a *Accepted) bool { return o.defersRequest(&a.Message) })...)
		}
	}
	return taken
}

// Resolved reports whether the route's waitlist is empty. If so, its resolver must end, and the next message starts a new one. A route
// that leads nowhere is then evicted.
func (l *Lobby) Resolved(now time.Duration, r *Route) bool {
	if len(r.waitlist.messages) > 0 {
		return false
	}
	r.resolving, r.usedAt = false, now
	if r.self { // a name of this node may later move to another
		r.node, r.self = "", false
	} else {
		l.table.remove(r)
	}
	return true
}

// Close refuses further messages that would need a waitlist.
func (l *Lobby) Close() { l.closed, l.changed = true, true }

// Empty reports whether no route has a waitlist.
func (l *Lobby) Empty() bool { return len(l.waitlisted) == 0 }

// Waitlist returns the messages that wait on a route. The caller must not change them.
func (l *Lobby) Waitlist(r *Route) []*Accepted { return r.waitlist.messages }

// Waitlisted returns the routes that have a waitlist.
func (l *Lobby) Waitlisted() []*Route { return slices.Clone(l.waitlisted) }

// WaitlistedFor returns those whose address is known to belong to a node.
func (l *Lobby) WaitlistedFor(node string) []*Route {
	return slices.DeleteFunc(l.Waitlisted(), func(r *Route) bool {
		return r.address != node && cmp.Or(r.node, l.cfg.NodeAt(r.address)) != node
	})
}

// Unticketed returns the messages in the waitlist of a route to o for which no session's flush waits, because they are older than the link.
// The caller passes them to [Outbox.TakeTicket]. Requests are left out, since they may yet have to wait for the peer's next process.
func (l *Lobby) Unticketed(r *Route, o *Outbox) (list []*Accepted) {
	r = cmp.Or(l.Find(r.address), r)
	if r.Outbox() != o {
		return nil
	}
	for _, a := range r.waitlist.messages {
		if !a.isRequest() && (a.issuer == nil || a.issuer.Stopped()) {
			list = append(list, a)
		}
	}
	return list
}

// Serial returns the present point in the lobby's order, for Pending.
func (l *Lobby) Serial() uint64 { return l.serial }

// Pending reports whether the route's waitlist still has a message that it had when Serial returned serial. It is false while the peer is
// leaving.
func (l *Lobby) Pending(r *Route, serial uint64) bool {
	r = cmp.Or(l.Find(r.address), r)
	if o := r.Outbox(); o != nil && o.peer.Leaving() {
		return false
	}
	return len(r.waitlist.messages) > 0 && r.waitlist.messages[0].serial <= serial
}
