//go:build linux && amd64 && !noverbs

package verbs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"railyard/rma"
)

// What both ends of a queue pair have to agree on; the wire-up compares it.
const (
	slotSize   = 32 << 10 // bytes of the largest send, and of one write
	headerSize = 8        // of a send: how many receives its sender has posted in all, and the mark isOffer
	receives   = 32       // posted at each end
	reserve    = 2        // of the peer's receives, for sends that only tell of ours
)

// slots are the pieces of registered memory that sends and writes go from. The largest place takes half of them.
const slots = 64

const (
	// noSlot is the slot of a direct read or a bind. A direct write holds a slot without using it, which bounds those in flight.
	noSlot = -1
	// maxBinds bounds the binds in flight. It exceeds the keys that a peer may ask for at once plus the offers of one plan.
	maxBinds   = 256
	queueDepth = slots + reserve + fetches + maxDirectReads + maxBinds
)

// flight is a request that is posted and not complete.
type flight struct {
	slot int
	// ends: a place is complete with it. part: it is of a place.
	ends, part bool
	read       int         // bytes of a read; 0: it is none
	binds      *rma.Region // the region of a bind
}

// outbound posts: what the writer gives it, and what tells the peer of receives.
//
// Invariant: requests complete in the order in which they are posted; flying holds exactly those, oldest first.
//
// Invariant: sent never exceeds granted, so the peer has a receive for each send.
type outbound struct {
	// buf has the slots, behind them those that carry reads into, and then reserve headers. A slot belongs to the writer from take
	// to post.
	buf []byte

	mu sync.Mutex
	// Owner of the rest: mu.
	queue    *Queue
	memory   *Memory
	wired    atomic.Bool // may be read without mu
	stopping *stopCall   // nil until stop is called
	binds    int         // in flight
	held     []posting   // before it was wired up
	free     []int       // slots
	spare    []int       // places for headers alone
	flying   []flight
	sent     uint64 // sends, also those held
	granted  uint64 // receives that the peer has posted in all
	posted   uint64 // receives that we have posted in all
	told     uint64 // and how many the peer has been told of
	need     int    // slots that the writer waits for; 0: it does not wait
}

func (o *outbound) init() {
	o.buf = make([]byte, (slots+fetches)*slotSize+reserve*headerSize)
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range slots {
		o.free = append(o.free, i)
	}
	for i := range reserve {
		o.spare = append(o.spare, slots+fetches+i)
	}
	o.granted, o.told = receives, receives
}

// at gives where a slot begins.
func (o *outbound) at(slot int) int {
	if header := slot - slots - fetches; header >= 0 {
		return (slots+fetches)*slotSize + header*headerSize
	}
	return slot * slotSize
}

// room gives how many slots may be taken now; 0 where the peer has no receive for a send.
func (o *outbound) room() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.roomLocked()
}

func (o *outbound) roomLocked() int {
	if o.sent+reserve >= o.granted {
		return 0
	}
	return len(o.free)
}

// await notes that the writer waits for so many slots. False: they are there.
func (o *outbound) await(n int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.roomLocked() >= n {
		return false
	}
	o.need = n
	return true
}

// due tells, once, that what the writer waits for is there. Called with mu held.
func (o *outbound) due() bool {
	if o.need == 0 || o.roomLocked() < o.need {
		return false
	}
	o.need = 0
	return true
}

// take gives a slot, which room has promised.
func (o *outbound) take() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	slot := o.free[len(o.free)-1]
	o.free = o.free[:len(o.free)-1]
	return slot
}

// untake returns slots that were not posted.
func (o *outbound) untake(slots ...int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.free = append(o.free, slots...)
}

// bind posts the bind of a window. The queue pair is wired up.
func (o *outbound) bind(w window, m *Memory, region *rma.Region) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.binds == maxBinds {
		return ErrQueueFull
	}
	if err := o.queue.bind(w, m, region.Bytes(), remoteAccess(region)); err != nil {
		return err
	}
	o.binds++
	o.flying = append(o.flying, flight{slot: noSlot, binds: region})
	return nil
}

// posting is a request on its way to the card.
type posting struct {
	flight
	n     int     // bytes, from the slot's first on
	to    Request // of a write or read
	write bool
	offer bool // it ends with one
}

// write posts a part of a place that is in the slot, or in to.Memory; last says that the place ends with it.
func (o *outbound) write(slot, n int, to Request, last bool) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.post(posting{flight: flight{slot: slot, part: true, ends: last}, n: n, to: to, write: true})
}

// read posts a read of n bytes of the peer's memory into the slot, or into from.Memory.
func (o *outbound) read(slot, n int, from Request) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.post(posting{flight: flight{slot: slot, read: n}, n: n, to: from})
}

// send posts a send of the slot's first n bytes, header included; offers says that the last of them are an offer.
func (o *outbound) send(slot, n int, offers bool) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sendLocked(slot, n, offers)
}

func (o *outbound) sendLocked(slot, n int, offers bool) error {
	o.sent++
	return o.post(posting{flight: flight{slot: slot}, n: n, offer: offers})
}

// post posts, or keeps what is to be posted until the queue pair is wired up. Called with mu held.
func (o *outbound) post(p posting) error {
	o.flying = append(o.flying, p.flight)
	if !o.wired.Load() {
		o.held = append(o.held, p)
		return nil
	}
	return o.launch(p)
}

func (o *outbound) launch(p posting) error {
	if p.to.Memory == nil {
		p.to.Memory, p.to.Offset, p.to.Length = o.memory, o.at(p.slot), p.n
	}
	switch {
	case p.write:
		return o.queue.Write(p.to)
	case p.read > 0:
		return o.queue.Read(p.to)
	}
	o.head(p)
	return o.queue.Send(p.to)
}

// head writes what a send begins with.
func (o *outbound) head(p posting) {
	tell := o.posted
	if p.offer {
		tell |= isOffer
	}
	binary.LittleEndian.PutUint64(o.buf[o.at(p.slot):], tell)
	o.told = o.posted
}

// ready: the queue pair is wired up on both ends.
func (o *outbound) ready() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.wired.Store(true)
	held := o.held
	o.held = nil
	for _, p := range held {
		if err := o.launch(p); err != nil {
			return err
		}
	}
	return nil
}

// landed takes the oldest request off the list: it is complete, or has failed.
func (o *outbound) landed() (flight, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.flying) == 0 {
		return flight{}, errors.New("verbs: completion for a request that was not posted (please report this bug)")
	}
	f := o.flying[0]
	o.flying = o.flying[1:]
	switch {
	case f.binds != nil:
		o.binds--
	case f.read > 0: // carry knows which it uses
	case f.slot < slots:
		o.free = append(o.free, f.slot)
	default:
		o.spare = append(o.spare, f.slot)
	}
	return f, nil
}

// renew posts a receive again, and then uses what the send that it took has granted: in this order a send that is
// granted by it tells of its receive. It says whether the writer may go on.
func (o *outbound) renew(memory *Memory, slot int, granted uint64) (kick bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.queue.PostReceive(uint64(slot), memory, slot*slotSize, slotSize); err != nil {
		return false, err
	}
	o.posted++
	if granted > o.sent+receives {
		return false, fmt.Errorf("peer reports %d receives after %d sends: %w", granted, o.sent, ErrWireUp)
	}
	o.granted = max(o.granted, granted)
	return o.due(), o.tell()
}

// tell tells the peer of our receives where half of them are not known there and nothing else is sent. Called with mu held.
func (o *outbound) tell() error {
	if o.posted-o.told < receives/2 || o.sent >= o.granted || len(o.spare) == 0 {
		return nil
	}
	slot := o.spare[len(o.spare)-1]
	o.spare = o.spare[:len(o.spare)-1]
	return o.sendLocked(slot, headerSize, false)
}

// settle looks what completions have made possible.
func (o *outbound) settle() (kick bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.due(), o.tell()
}

// idle tells whether nothing is posted that has not completed.
func (o *outbound) idle() bool {
	sends, received := o.queue.Open()
	return sends == 0 && received == 0
}
