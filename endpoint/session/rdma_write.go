package session

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/rma"
	"railyard/wire"
)

// On a one-sided generation, the payload of a put's chunk is an RDMA write (an rma.Place), followed on the same queue pair by a counted
// Placed frame. Numbering, refusals, rerouting and cancellation therefore work as for any chunk. The difference is that the HCA goes on
// reading the source after the write call has returned, and this file tracks that (rule 25).

const (
	// maxPosted bounds the RDMA writes that are posted and not complete.
	maxPosted = 1 << 10
	// maxRDMAWrite bounds one write, because a transport may have to fit it into its bounce buffers.
	maxRDMAWrite = 1 << 20
	// minRDMARead is the size below which a transport copies a payload instead of letting the peer's HCA read it.
	minRDMARead = 16 << 10
)

var (
	// ErrPlace is wrapped by the cause of a generation's end if an RDMA write has failed, which leaves the queue pair unusable.
	ErrPlace = errors.New("session: RDMA write failed")
	// ErrAbandoned is the cause of a generation's end if that was the only way to stop its HCA from reading an
	// abandoned operation's source.
	ErrAbandoned = errors.New("session: operation abandoned while the HCA was reading its source")
)

// rdmaWrites tracks a generation's RDMA writes from when they are posted until they can neither read local memory nor reach the peer's.
// A write that is still open when our queue pair is destroyed becomes a stray: it may be in the network, and the
// peer's HCA may yet apply it.
//
// Invariant: Op.posted and Op.strays count an operation's entries in posted and strays, over all generations.
type rdmaWrites struct {
	g        *Generation
	posted   fifo[*Op] // one entry per incomplete write, oldest first
	removed  uint64    // writes that have left posted, or bypassed it
	acked    uint64    // writes whose Placed frame is acknowledged, which proves that they were applied
	strays   []*Op
	held     []heldWrite // strays that must be sent again, but not before they have been released
	drained  bool        // our queue pair is flushed or destroyed, so our HCA no longer accesses memory for it
	released bool        // the generation is settled and the peer's end is quiet, so no write can be applied any more

	// Events for afterWrite, because they concern writes of the plan in progress.
	earlyCompletions int
	mustFence        bool
}

// Placed reports that the k oldest open RDMA writes are complete, so that the HCA no longer reads their sources.
func (g *Generation) Placed(now time.Duration, k int) error {
	g.s.now = now
	if !g.oneSided {
		return errExcessCompletions(k)
	}
	return g.writes.complete(k)
}

// PlaceFailed reports that the k oldest open RDMA writes are complete and the next has failed, which fences the generation. The failed one
// may have been applied fully, partly or not at all. err wraps rma.ErrAccess if the peer's HCA refused it.
func (g *Generation) PlaceFailed(now time.Duration, k int, err error) error {
	if err := g.Placed(now, k); err != nil {
		return err
	}
	if o := g.writes.oldestOpen(); o != nil && errors.Is(err, rma.ErrAccess) {
		g.s.lanes.invalidateKey(o)
	}
	g.fence(fmt.Errorf("%w: %w", ErrPlace, err))
	return nil
}

// Drained reports that the generation's queue pair is flushed or destroyed, so that our HCA no longer reads or writes memory for it.
// The owner must call it whenever a one-sided generation ends, for whatever reason.
func (g *Generation) Drained(now time.Duration) {
	g.s.now = now
	if g.oneSided && !g.writes.drained {
		g.writes.drain()
	}
}

func errExcessCompletions(k int) error {
	return fmt.Errorf("session: %d RDMA write completions exceed the outstanding writes", k)
}

// post records that a write of the operation has been handed to the HCA.
func (w *rdmaWrites) post(o *Op) {
	if w.drained { // the queue pair was destroyed during the write call
		w.removed++
		w.addStray(o)
		return
	}
	w.posted.push(o)
	o.posted++
	w.mustFence = w.mustFence || o.abandoned()
}

func (w *rdmaWrites) addStray(o *Op) {
	w.strays = append(w.strays, o)
	o.strays++
}

func (w *rdmaWrites) pop() *Op {
	o := w.posted.pop()
	o.posted--
	w.removed++
	return o
}

// ack records that the peer has counted the Placed frame of one more write.
func (w *rdmaWrites) ack() { w.acked++ }

// complete retires the k oldest writes. The HCA may complete a write before the call that posted it has returned.
func (w *rdmaWrites) complete(k int) error {
	g := w.g
	if k < 0 || k > w.posted.len() && !g.tx.writing {
		return errExcessCompletions(k)
	}
	for ; k > 0 && w.posted.len() > 0; k-- {
		g.s.ops.completeIfUnused(w.pop())
	}
	w.earlyCompletions += k
	if g.queue.medium.len()+g.queue.bulk.len() > 0 { // it may be waiting because of maxPosted
		g.wake()
	}
	return nil
}

// afterWrite processes what happened to the writes of a plan before Wrote had recorded them as posted.
func (w *rdmaWrites) afterWrite() error {
	k := w.earlyCompletions
	w.earlyCompletions = 0
	if err := w.complete(k); err != nil {
		return err
	}
	if w.mustFence {
		w.mustFence = false
		w.g.fence(ErrAbandoned)
	}
	return nil
}

// oldestOpen returns the operation of the oldest incomplete write, which may still be in the current plan, or nil.
func (w *rdmaWrites) oldestOpen() *Op {
	if w.posted.len() > 0 {
		return *w.posted.front()
	}
	return w.g.plan.rdmaWriteOp(w.earlyCompletions)
}

// reads reports whether the HCA may be reading the operation's source.
func (w *rdmaWrites) reads(o *Op) bool { return slices.Contains(w.posted.all(), o) }

// drain fences the generation, whose queue pair is gone.
func (w *rdmaWrites) drain() {
	w.drained, w.earlyCompletions = true, 0
	w.g.fence(ErrFenced)
	w.freeSources()
	w.g.quietIfIdle()
}

// freeSources gives up the open writes once either HCA has stopped, so that nothing read from their sources from now on can be applied.
// Those that are not acknowledged become strays, unless the peer's HCA is known to have stopped.
func (w *rdmaWrites) freeSources() {
	for w.posted.len() > 0 {
		unacked := w.removed >= w.acked
		o := w.pop()
		if unacked && !w.released {
			w.addStray(o)
		}
		w.g.s.ops.completeIfUnused(o)
	}
}

// rdmaChunkSize adjusts n, the size of the operation's next chunk, for a one-sided generation. For anything but a put, it avoids leaving a
// last chunk that is too short for an RDMA read.
func rdmaChunkSize(o *Op, n uint64) uint64 {
	if o.Kind == Put {
		return min(n, maxRDMAWrite)
	}
	if left := o.contiguous(); left > n && left-n < minRDMARead && n >= 2*minRDMARead {
		return n - minRDMARead
	}
	return n
}

// transfer is how an operation's next chunk can be sent.
type transfer uint8

const (
	transferInStream transfer = iota // as a frame with its payload
	transferByRDMA
	transferLater   // not now: the remote key is unknown, or too many writes are open
	transferRefused // never: the peer denies access, and the put has been failed
)

// chooseTransfer decides how the operation's next chunk is sent, and requests the remote key if that is needed and unknown.
func (p *writePlan) chooseTransfer(o *Op) (transfer, *remoteKey) {
	g := p.g
	if !g.oneSided || o.Kind != Put || o.size() <= smallOp {
		return transferInStream, nil
	}
	key := g.keys.lookup(o)
	if key != nil && key.pending {
		return transferInStream, nil
	}
	if key == nil || g.writes.posted.len()+len(p.out.Places) >= maxPosted {
		return transferLater, nil
	}
	code := key.code
	if code == wire.CodeOK && !o.within(key.length) {
		code = wire.CodeBounds // the peer's HCA would catch this too, but at the cost of the queue pair
	}
	switch code {
	case wire.CodeOK:
		return transferByRDMA, key
	case wire.CodeLimit, wire.CodeInternal: // the peer could not register the region, but its reader can still copy into it
		return transferInStream, nil
	default:
		g.s.stats.Refused++
		g.s.ops.putRefused(o, code)
		return transferRefused, nil
	}
}

// addRDMAWrite plans the operation's next chunk as an RDMA write and its Placed frame.
func (p *writePlan) addRDMAWrite(o *Op, size uint64, key *remoteKey) {
	g := p.g
	position := o.nextUnsent().at
	source, base := o.memoryAt(position)
	address := key.address + base + position
	piece := key.pieceAt(address)
	chunk := o.take(min(size, piece.End()-address))
	p.out.AddPlace(rma.Place{Source: source[:chunk.n:chunk.n], Address: address, Key: piece.Key,
		At: p.out.Size() + len(p.scratch) - p.flushed})
	extended := (&wire.Placed{Op: o.ID, Region: o.Region, Base: base, Total: uint64(o.size()),
		Position: chunk.at, Size: uint32(chunk.n), Notify: o.Notify != nil}).Append(p.scratch)
	g.markChunk(o, extended[len(p.scratch):])
	p.setScratch(extended)
	o.pinFrame()
	p.addEntry(&planned{size: g.headerSize(), kind: wire.KindPlaced, op: o, at: chunk.at, n: uint32(chunk.n), frames: 1,
		bytes: uint32(g.headerSize()) + uint32(chunk.n), bulk: true})
	p.size += int(chunk.n)
}

// rdmaWriteOp returns the operation of the plan's n-th RDMA write, counted from 0, or nil.
func (p *writePlan) rdmaWriteOp(n int) *Op {
	for i := range p.entries {
		if p.entries[i].kind != wire.KindPlaced {
			continue
		}
		if n == 0 {
			return p.entries[i].op
		}
		n--
	}
	return nil
}
