package inbound

import (
	"slices"
	"time"

	"railyard/internal/outbound"
)

// MessageMemory approximates what a queued message takes of the heap beyond its cost in the window: envelope, sender and mailbox slot.
const MessageMemory = 192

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
	cfg    Config
	peers  []*Peer // in order of arrival
	claims uint64  // numbers claims in order of arrival
	// paused lists the paused actors in a reproducible order.
	paused []string

	// messages and promised are as of the last Plan, plus the windows of peers that have joined since.
	messages, promised uint64
	streams            streams
	waiting            int // peers whose claim the last Plan left open
}

// NewBudget returns a budget of which nothing is used.
func NewBudget(cfg Config) *Budget { return &Budget{cfg: cfg} }

// peerState is how far a session has come.
//
//	joined ─▶ opening ─▶ open
//	   └────▶ fixed
type peerState uint8

const (
	joined  peerState = iota // the handshake has not finished
	opening                  // the next Plan sends the first notices
	open
	fixed // the peer lacks feature.Budget
)

// Peer is the budget's record of one session.
type Peer struct {
	// Held is the cost of the peer's messages that have arrived and are not processed, and Memory what they take of the heap. The owner
	// sets them before each Plan. Arrived counts all its messages, since a fast actor leaves Held at 0.
	Held, Memory, Arrived uint64

	state peerState
	size  uint64
	// bound is the most that the peer can have in use: size, or more until it has confirmed a smaller size and caught up with it.
	bound   uint64
	resizes uint64
	demand  outbound.Demand
	claim   uint64 // its place in the order of claims; 0: it has none

	heard                 bool // a Demand has come since the last Plan
	lastHeld, lastArrived uint64
	busyTill              time.Duration
}

// Size returns the window that the peer was last given.
func (p *Peer) Size() uint64 { return p.size }

// Fixed reports whether the peer's window is outside the budget's control.
func (p *Peer) Fixed() bool { return p.state == fixed }

// Open records that the handshake has finished, and whether the session has feature.Budget. Only the first call counts.
func (p *Peer) Open(resizable bool) {
	switch {
	case p.state != joined:
	case resizable:
		p.state = opening
	default:
		p.state, p.size, p.bound = fixed, 0, 0
	}
}

// settled reports whether the peer may be resized: it has confirmed the last Resize.
func (p *Peer) settled() bool { return p.state == open && p.demand.Resizes == p.resizes }

// promised returns how much more the peer can send.
func (p *Peer) promised() uint64 { return less(p.bound, p.Held) }

// less returns a - b, or 0 if b is larger.
func less(a, b uint64) uint64 { return a - min(a, b) }

// Join adds a session. Its handshake offers the peer's Size.
func (b *Budget) Join() *Peer {
	p := new(Peer)
	b.peers = append(b.peers, p)
	if len(b.paused) == 0 { // otherwise each new peer could add to a paused actor's backlog before it hears of the pause
		p.size = min(b.idleShare(b.spare()), b.free()/8)
	}
	p.bound = p.size
	b.promised += p.size
	return p
}

// Leave removes a session that has ended. Its unprocessed messages are part of Usage.Departed from now on.
func (b *Budget) Leave(p *Peer) {
	b.peers = slices.DeleteFunc(b.peers, func(other *Peer) bool { return other == p })
}

// Demand records a peer's latest Demand.
func (b *Budget) Demand(p *Peer, d outbound.Demand) {
	if p.state != opening && p.state != open || d.Resizes != p.resizes { // it has crossed a Resize, whose confirmation follows
		return
	}
	most := b.cfg.Window
	d.InUse, d.Oldest, d.Least = min(d.InUse, most), min(d.Oldest, most), min(d.Least, most)
	p.demand, p.bound, p.heard = d, max(p.size, d.InUse), true
	switch {
	case d.Oldest == 0:
		p.claim = 0
	case p.claim == 0:
		b.claims++
		p.claim = b.claims
	}
}

func (b *Budget) spare() uint64 {
	return less(b.cfg.Limit, b.messages+min(b.streams.total, b.cfg.Limit/2))
}

func (b *Budget) free() uint64 { return less(b.spare(), b.promised) }

// idleShare returns the credit of a peer that has not asked for more. All of those together get a sixteenth of what is spare.
func (b *Budget) idleShare(spare uint64) uint64 {
	return min(maxIdleWindow, b.cfg.Window, spare/16/uint64(max(len(b.peers), 1)))
}

// Short reports whether a peer is waiting for memory, or for a paused actor. The owner should then call Plan whenever memory is freed.
func (b *Budget) Short() bool { return b.waiting > 0 || len(b.paused) > 0 }

// Waiting returns how many peers have a message that waits for memory.
func (b *Budget) Waiting() int { return b.waiting }

// Paused returns the paused actors. The caller must not change the result.
func (b *Budget) Paused() []string { return b.paused }

// Promised returns the credit for messages that peers have and have not used.
func (b *Budget) Promised() (sum uint64) {
	for _, p := range b.peers {
		sum += p.promised()
	}
	return sum
}

// HeavyFrom returns how much an actor must hold to be listed in Usage.Actors. One that holds less is never paused, which bounds the
// number of paused actors.
func (b *Budget) HeavyFrom() uint64 { return b.cfg.Limit / 4096 }
