package inbound

import (
	"slices"
	"time"

	"railyard/wire"
)

// period is how long a peer may take to use or return credit that others need, and the time over which its traffic is measured.
const period = time.Second

// maxIdleWindow is the largest window that a peer gets without asking.
const maxIdleWindow = 1 << 20

// Config is what a Budget is made of.
type Config struct {
	// Limit is the size of the budget, and Window the maximum of one peer's window, in bytes.
	Limit, Window uint64
	// Control lists the control actors to announce to peers.
	Control []string
}

// Budget is one node's memory budget.
type Budget struct {
	cfg     Config
	peers   []*Peer // in order of arrival
	served  uint64  // what each claimant would have been granted so far, had all been served side by side
	streams streams
	pauses  []wire.WindowChange // the Pause that was last sent for each paused actor

	backlogs uint64        // what the heavy actors held at the last Plan
	movingAt time.Duration // when Moving may be sent again

	// The rest is as of the last Plan, except that promised includes the windows of peers that have joined since.
	now, periodEnd time.Duration
	// held, promised and overdue are the parts in the package's diagram. overdue leaves out silent peers.
	held, promised, overdue uint64
	senders                 uint64 // peers that hold more than a short request, or ask for credit
	waiting                 int    // peers whose claim is open
	reclaiming              bool   // a peer waits for credit that others have
}

// NewBudget returns a budget of which nothing is used.
func NewBudget(cfg Config) *Budget { return &Budget{cfg: cfg} }

// Join adds a session. Its handshake offers the peer's Size.
func (b *Budget) Join() *Peer {
	p := &Peer{provisional: len(b.pauses) > 0}
	b.peers = append(b.peers, p)
	b.resize(p, min(b.firstWindow(), b.smallestAllowance())) // it may send before it learns of the pauses
	p.resized = false
	return p
}

// Leave removes a session that has ended. Its unprocessed messages are part of Usage.Departed from now on.
func (b *Budget) Leave(p *Peer) {
	b.peers = slices.DeleteFunc(b.peers, func(other *Peer) bool { return other == p })
}

// Demand records a peer's latest Demand.
func (b *Budget) Demand(p *Peer, d wire.Demand) {
	if p.state != opening && p.state != open || d.Resizes != p.resizes { // it has crossed a Resize, whose confirmation follows
		return
	}
	most := b.cfg.Window
	d.InUse, d.Oldest, d.Least = min(d.InUse, most), min(d.Oldest, most), min(d.Least, most)
	p.demand, p.bound = d, max(p.size, d.InUse)
	switch {
	case d.Oldest == 0:
		p.claim = 0
	case p.claim == 0:
		p.claim = b.served + d.Oldest
	}
}

// Usage is the memory in use that Peer records do not show.
type Usage struct {
	// Departed is that of unprocessed messages from sessions that have ended.
	Departed uint64
	// Actors lists those that hold at least HeavyFrom, under each name that peers may use.
	Actors []Holder
}

// Order is a notice to send to a peer.
type Order struct {
	To *Peer
	wire.WindowChange
}

// Plan decides which windows change and which actors pause or resume. The owner must send the orders in sequence, and before those of
// the next Plan.
func (b *Budget) Plan(now time.Duration, u Usage) []Order {
	b.count(now, u)
	orders := b.pause(b.greet(), u.Actors)
	b.share(b.serveClaims())
	orders = b.reportMoving(b.inform(orders), u.Actors)
	for _, p := range b.peers {
		if p.resized {
			p.resized, p.claim, p.demand = false, 0, wire.Demand{Resizes: p.demand.Resizes}
			p.resizes++
			orders = append(orders, Order{p, wire.WindowChange{Kind: wire.WindowResize, Size: p.size}})
		}
	}
	return orders
}

// reportMoving tells the peers that wait for memory, once a period, that backlogs shrink. They would otherwise give up as on a stuck actor.
func (b *Budget) reportMoving(orders []Order, actors []Holder) []Order {
	before := b.backlogs
	b.backlogs = 0
	for _, a := range actors {
		b.backlogs += a.Bytes
	}
	if b.backlogs >= before || b.now < b.movingAt {
		return orders
	}
	b.movingAt = b.now + period
	for _, p := range b.peers {
		if p.state == open && p.claim != 0 && !p.resized {
			orders = append(orders, Order{p, wire.WindowChange{Kind: wire.WindowMoving}})
		}
	}
	return orders
}

// count sums up what is held, promised and overdue.
func (b *Budget) count(now time.Duration, u Usage) {
	newPeriod := now >= b.periodEnd
	b.now = now
	if newPeriod {
		b.periodEnd = now + period
	}
	b.held, b.promised, b.overdue, b.senders = u.Departed, 0, 0, 0
	for _, p := range b.peers {
		p.sampleGrowth()
		if newPeriod {
			p.arrivedBefore = [2]uint64{p.arrivedBefore[1], p.Arrived}
		}
		b.held += p.Memory
		if p.Held > leastSmall || p.demand.More {
			b.senders++
		}
		if !b.isOverdue(p) {
			b.promised += b.promise(p)
		} else if !p.Silent {
			b.overdue += p.unused()
		}
	}
}

// greet tells new peers the control actors, and their windows if the handshake could not.
func (b *Budget) greet() (orders []Order) {
	for _, p := range b.peers {
		if p.state != opening {
			continue
		}
		p.state = open
		for _, name := range b.cfg.Control {
			orders = append(orders, Order{p, wire.WindowChange{Kind: wire.WindowControl, Actor: name}})
		}
		if p.provisional || p.size == 0 { // without a window it sends nothing, not even control messages, before its first Resize
			b.resize(p, b.firstWindow())
		}
	}
	return orders
}

// resize changes a peer's window. The peer gets one Resize for all that a Plan decides.
func (b *Budget) resize(p *Peer, size uint64) {
	before := b.promise(p)
	p.size, p.bound, p.resized = size, max(p.bound, size), true
	b.promised += b.promise(p) - before
}

// promise returns how much of a peer's credit is withheld from the others. Its inflation is only an estimate from its earlier messages. So
// that sizes its own window, but costs the others at most an eighth of the budget, and nothing once the credit is overdue.
func (b *Budget) promise(p *Peer) uint64 { return min(p.credit(), p.unused()+b.cfg.Limit/8) }

func (b *Budget) isOverdue(p *Peer) bool { return p.dueAt != 0 && b.now >= p.dueAt }

// spare returns the memory that nothing holds.
func (b *Budget) spare() uint64 {
	return less(b.cfg.Limit, b.held+min(b.streams.total, b.cfg.Limit/2))
}

// Spare returns the memory that nothing held at the last Plan.
func (b *Budget) Spare() uint64 { return b.spare() }

// MayDecode reports whether a large message is decoded now, or stays encoded and unconfirmed. Credit has set memory aside only for its
// encoding. grown is what decoding has added to its actor's backlog, and that may take as much as stays spare: half of the budget for one
// actor, a quarter for the next, and so on.
func MayDecode(grown, spare uint64) bool { return grown < spare }

// room returns the memory that credit may be granted from. That is all of spare, until overdue credit approaches the limit: peers on a
// congested network would otherwise be granted another budget each second.
func (b *Budget) room() uint64 { return min(b.spare(), less(b.spare()+b.cfg.Limit, b.overdue)/2) }

func (b *Budget) free() uint64 { return less(b.room(), b.promised) }

// The end of the budget is for peers that hold little. Others get no larger share in the last fifth, of which their windows may
// cover two thirds. Their claims, which are for actors that have nothing of theirs, stop only at the last sixteenth.
const (
	shareReserve = 5
	claimReserve = 16
)

// hasItsPart reports whether no more than the reserve is spare, and the peer holds much compared with that.
func (b *Budget) hasItsPart(p *Peer, reserve uint64) bool {
	return b.spare() <= b.cfg.Limit/reserve && p.Held > b.spare()/8
}

// idleShare returns the credit of a peer that sends little. All of those together get a sixteenth of room.
func (b *Budget) idleShare(room uint64) uint64 {
	return min(maxIdleWindow, b.cfg.Window, room/16/uint64(max(len(b.peers), 1)))
}

func (b *Budget) firstWindow() uint64 { return min(b.idleShare(b.room()), b.free()/8) }

// Short reports whether a peer is waiting for memory, or for a paused actor. The owner should then call Plan whenever memory is freed.
func (b *Budget) Short() bool { return b.waiting > 0 || len(b.pauses) > 0 }

// Waiting returns how many peers have a message that waits for memory.
func (b *Budget) Waiting() int { return b.waiting }

// Reclaiming reports whether a peer waits for credit that others have, or has fallen silent with a claim. The owner must then call Plan
// again soon even if nothing happens, since that credit may become overdue, and that peer may return.
func (b *Budget) Reclaiming() bool { return b.reclaiming }

// Watched returns the peers whose silence matters: those that have been asked to return credit, claim some, or were silent before.
func (b *Budget) Watched() (watched []*Peer) {
	for _, p := range b.peers {
		if p.dueAt != 0 || p.claim != 0 || p.Silent {
			watched = append(watched, p)
		}
	}
	return watched
}

// Promised returns the credit for messages that peers have and have not used, whether it is overdue or not.
func (b *Budget) Promised() (sum uint64) {
	for _, p := range b.peers {
		sum += p.credit()
	}
	return sum
}
