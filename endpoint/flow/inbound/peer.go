package inbound

import (
	"time"

	"railyard/wire"
)

// peerState is how far a session has come.
//
//	joined ─▶ opening ─▶ open
type peerState uint8

const (
	joined  peerState = iota // the handshake has not finished
	opening                  // the next Plan sends the first notices
	open
)

// Peer is the budget's record of one session.
type Peer struct {
	// Held is the cost of the peer's messages that have arrived and are not processed, and Memory what they take of the heap. Arrived is
	// the cost of all its messages so far. The owner sets them before each Plan.
	Held, Memory, Arrived uint64
	// Grown is the memory that decoding has added to all its messages so far. The owner sets it likewise.
	Grown uint64
	// Silent means that no rail hears the peer. The owner need only set it for those that Budget.Watched lists.
	Silent bool
	// RoundTrip is that of the unloaded path, or 0 if it is not known.
	RoundTrip time.Duration

	state peerState
	size  uint64
	// provisional means that a pause has limited the window in its handshake.
	provisional bool
	// bound is the most that the peer can have in use: size, or more until it has confirmed a smaller size and caught up with it.
	bound    uint64
	resizes  uint64
	resized  bool // size has changed in the current Plan
	informed bool // it knows the current pauses, and is sent every change
	demand   wire.Demand
	claim    uint64 // the value of Budget.served at which its claim is due; 0: it has none

	// growth is what decoding has added to each byte of its latest messages, up to sampled.
	growth  float64
	sampled struct{ arrived, grown uint64 }

	arrivedBefore [2]uint64     // Arrived at the start of the previous period and of this one
	growingUntil  time.Duration // until then it counts as using its credit, which would otherwise be taken back too early
	dueAt         time.Duration // when the credit beyond its share becomes overdue; 0: it owes none
}

// Size returns the window that the peer was last given.
func (p *Peer) Size() uint64 { return p.size }

// Open records that the handshake has finished. Only the first call counts.
func (p *Peer) Open() {
	if p.state == joined {
		p.state = opening
	}
}

// settled reports whether the peer may be resized: it has confirmed the last Resize.
func (p *Peer) settled() bool { return p.state == open && p.demand.Resizes == p.resizes }

// telling is how many bytes of messages say something about the next ones.
const telling = 16 << 10

// inflation returns the memory that the peer's messages take for each byte of their cost: four for the smallest, and more for those that
// grow when they are decoded. That counts even if none is held now, since a whole window of them can arrive before the next plan.
func (p *Peer) inflation() float64 {
	return max(float64(p.Memory+telling)/float64(p.Held+telling), 1+p.growth)
}

// sampleGrowth precedes each plan.
func (p *Peer) sampleGrowth() {
	if arrived := p.Arrived - p.sampled.arrived; arrived >= telling {
		p.growth = float64(p.Grown-p.sampled.grown) / float64(arrived)
		p.sampled.arrived, p.sampled.grown = p.Arrived, p.Grown
	}
}

// creditIn returns the memory that the unused part of a window of that size may come to take.
func (p *Peer) creditIn(size uint64) uint64 {
	return uint64(float64(less(size, p.Held)) * p.inflation())
}

// unused returns the cost of what the peer can still send.
func (p *Peer) unused() uint64 { return less(p.bound, p.Held) }

// credit returns the memory for what the peer can still send.
func (p *Peer) credit() uint64 { return p.creditIn(p.bound) }

// windowFor returns the window that leaves the peer that much credit.
func (p *Peer) windowFor(credit uint64) uint64 { return p.Held + uint64(float64(credit)/p.inflation()) }

// recent returns the cost of what has arrived in the last one to two periods.
func (p *Peer) recent() uint64 { return p.Arrived - p.arrivedBefore[0] }

// needed returns the window that sustains the peer's recent rate: one actor may use half of it. More would only queue at the sender.
func (p *Peer) needed() uint64 {
	return uint64(2 * float64(p.recent()) * float64(max(p.RoundTrip, leastRoundTrip)) / float64(period))
}

// less returns a - b, or 0 if b is larger.
func less(a, b uint64) uint64 { return a - min(a, b) }
