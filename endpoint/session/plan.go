package session

import (
	"fmt"
	"slices"
	"time"

	"railyard/internal/mem"
	"railyard/rma"
	"railyard/wire"
)

// item is one or, for a segment, several counted frames on their way. There is one for each small operation, so it is small itself.
type item struct {
	kind   wire.Kind
	code   wire.Code // GetDone
	bulk   bool      // counts towards the lane's bulk bytes
	summed bool
	frames uint32
	bytes  uint32 // on the wire
	n      uint32 // bytes of payload
	seg    *segment
	puts   *bundle
	op     *Op
	at     uint64       // position of the payload in op
	value  uint64       // checksum of the payload, where summed
	id     wire.OpID    // GetDone: the peer's get
	forget *[]wire.OpID // Forget: which
}

// isPut tells whether it is a chunk of a put, whichever way its bytes go.
func (it *item) isPut() bool { return it.kind == wire.KindChunk || it.kind == wire.KindPlaced }

// planned is one entry of the plan between Fill and Wrote.
type planned struct {
	item
	size int  // bytes in the plan
	ctl  bool // uncounted: what is not written of it stays
	rest bool // it is what was left of a begun frame
	led  bool // its header is ahead of the payload before it: it has begun when that has
	sum  int  // where in the plan's Sums it is, counted from 1; 0: nowhere
}

// maxChunksInFlight bounds the chunks of puts under way on one generation: the peer keeps at most twice as many refusals,
// which is what one frame can carry (rule 2).
const maxChunksInFlight = wire.MaxRefusals / 2

// scratchSize bounds the headers, control frames and small payloads of one plan.
const scratchSize = 64 << 10

// idleScratch is what an idle generation keeps of it.
const idleScratch = 4 << 10

// Fill plans the next write call: what is left of a begun frame, control frames, messages, small operations,
// bulk. False: nothing now, and the write token is given back.
func (g *Generation) Fill(now time.Duration, out *rma.Gather) bool {
	s := g.s
	s.now, s.gathering = now, false
	g.failIfTorn()
	if g.fenced || s.closed != nil {
		g.tx.token = false
		return false
	}
	g.dispatch(false)
	out.Reset()
	g.tx.plan, g.tx.owners = g.tx.plan[:0], g.tx.owners[:0]
	f := filler{g: g, out: out}
	f.addRest()
	f.addControl(now)
	if !g.suspect && g.up {
		f.addCounted()
		f.addSegments()
		f.addSmallOps()
		f.addBulk()
	}
	if g.queue.small.len()+g.queue.offers.len() == 0 {
		g.queue.assigned = 0
	}
	if len(g.tx.plan) == 0 && len(g.ctl.todo) > 0 { // what addBulk has to ask for, and nothing else to take it along
		f.addControl(now)
	}
	f.flush()
	if len(g.tx.plan) == 0 {
		g.tx.token = false
		return false
	}
	g.tx.writing = true
	return true
}

// filler collects one plan. Small things are laid end to end in the generation's scratch memory.
type filler struct {
	g        *Generation
	out      *rma.Gather
	from     int // where the run of scratch bytes that is not yet in out begins
	size     int
	group    group
	reserved int // bytes of scratch that Capture fills
	// copied: the plan has copies, which are made and summed anew for what the socket has no room for.
	copied bool
	// puts are copied into scratch, from putsAt on, and not planned yet; nil: there are none.
	puts   *bundle
	putsAt int
	rowAt  int // where the last one's header is
}

func (f *filler) full() bool {
	limit := longWritePlan
	if f.copied || len(f.g.tx.plan) > fewEntries {
		limit = maxWritePlan
	}
	return f.size >= limit || len(f.g.tx.scratch)-f.reserved > scratchSize-wire.SummedHeader || f.reserved >= maxCaptured ||
		len(f.out.Bufs) > 900
}

// flush puts the run of scratch bytes into the plan.
func (f *filler) flush() {
	g := f.g
	if f.from < len(g.tx.scratch) {
		f.out.Add(g.tx.scratch[f.from:len(g.tx.scratch):len(g.tx.scratch)])
		g.tx.owners = append(g.tx.owners, owner{})
		f.from = len(g.tx.scratch)
		g.tx.anchorCaptures()
	}
}

// add puts memory that is not scratch into the plan.
func (f *filler) add(b []byte, o owner) {
	if len(b) == 0 {
		return
	}
	f.flush()
	if o.region != nil {
		f.out.AddPinned(b, o.region)
	} else {
		f.out.Add(b)
	}
	f.g.tx.owners = append(f.g.tx.owners, o)
	if o.op != nil {
		o.op.pins++
	}
}

func (f *filler) entry(p *planned) {
	f.size += p.size
	f.g.tx.plan = append(f.g.tx.plan, *p)
	if p.frames == 0 || p.rest {
		return
	}
	g := f.g
	g.lane.path.Sent(g.s.now, uint64(p.bytes), g.out.inFlight)
	if p.seg == nil {
		g.queue.assigned = max(g.queue.assigned-int(p.bytes), 0)
	}
	g.out.inFlight += uint64(p.bytes)
	if p.bulk {
		g.out.bulk += int(p.bytes)
	}
	if p.isPut() {
		g.out.chunks += int(p.frames)
	}
}

func (f *filler) addRest() {
	g := f.g
	if g.tx.scratch == nil {
		g.tx.scratch = make([]byte, 0, idleScratch)
	}
	g.tx.scratch = g.tx.scratch[:0]
	if len(g.tx.rest) == 0 {
		return
	}
	n := 0
	for _, r := range g.tx.rest {
		f.add(r.b, r.owner)
		n += len(r.b)
	}
	if g.tx.restBytes > 0 {
		f.entry(&planned{size: g.tx.restBytes, rest: true, item: item{frames: g.tx.restFrames}})
	}
	if behind := n - g.tx.restBytes; behind > 0 {
		f.entry(&planned{size: behind, rest: true})
	}
	clear(g.tx.rest)
	g.tx.rest = g.tx.rest[:0]
}

// addCounted plans get requests, notifies, forgets and verdicts on gets.
func (f *filler) addCounted() {
	g := f.g
	for i := 0; i < g.queue.counted.len() && !f.full(); i++ {
		if next := g.queue.counted.at(i); next.op != nil && next.op.ended && !next.op.begun {
			o := next.op // taken back before it went out: a frame without effect takes its place in the queue
			next.op, next.kind, next.forget = nil, wire.KindForget, &[]wire.OpID{o.ID}
			g.s.origin.forgetting++
			g.s.spent(o)
		}
		it := *g.queue.counted.at(i)
		at := len(g.tx.scratch)
		g.tx.scratch = it.append(g.tx.scratch)
		g.seal(at)
		it.bytes = uint32(len(g.tx.scratch) - at)
		if it.op != nil {
			it.op.pins++ // a bracket, though its memory is not named
		}
		f.entry(&planned{item: it, size: int(it.bytes)})
	}
}

// append encodes one of the small counted frames.
func (it *item) append(b []byte) []byte {
	switch it.kind {
	case wire.KindGetRequest:
		o := it.op
		return (&wire.GetRequest{Op: o.ID, Token: o.Token, Region: o.Region, Offset: o.Offset,
			Length: uint64(o.size())}).Append(b)
	case wire.KindNotify:
		m := it.op.Notify
		n := wire.Notify{Op: it.op.ID, Unhurried: it.op.Unhurried, Message: wire.Message{
			System: m.System, Target: wire.Ref{Name: m.Target.S}, Sender: wire.Ref{Name: m.Sender.String()},
			Type: wire.Ref{Name: m.Type.S}, Headers: m.Headers, Payload: m.Payload,
		}}
		return n.Append(b)
	case wire.KindForget:
		return (&wire.Forget{Ops: *it.forget}).Append(b)
	case wire.KindGetDone:
		return (&wire.GetDone{Op: it.id, Code: it.code}).Append(b)
	default:
		panic(fmt.Sprintf("session: %v is no small counted frame", it.kind))
	}
}

func (f *filler) addSegments() {
	g := f.g
	for i := 0; i < g.queue.segs.len() && !f.full(); i++ {
		seg := *g.queue.segs.at(i)
		frame := seg.frame()
		f.sumSegment(seg)
		f.add(frame, owner{segment: seg})
		f.entry(&planned{size: len(frame), item: item{
			kind: wire.KindBatch, frames: uint32(seg.count), bytes: uint32(len(frame)), seg: seg,
		}})
	}
}

// addSmallOps copies small operations behind their headers.
func (f *filler) addSmallOps() {
	g := f.g
	for n := f.fitting(); n > 0; n = f.fitting() {
		for range n {
			o := g.queue.small.pop()
			switch {
			case !o.unsent():
			case o.Kind == Put:
				f.addToBundle(o)
			default:
				f.closeBundle()
				for o.unsent() {
					f.addChunk(o, false)
				}
			}
			o.off(g)
		}
	}
	f.closeBundle()
}

// addChunk plans one chunk of the operation: header in scratch, payload from where it is, or copied if small.
func (f *filler) addChunk(o *Op, bulk bool) {
	g := f.g
	p := o.take(g.piece(o))
	ahead := bulk && f.ahead(p)
	payload, _ := o.from(p.at)
	payload = payload[:p.n:p.n]
	it := planned{size: g.head() + int(p.n)}
	it.item = item{op: o, at: p.at, n: uint32(p.n), frames: 1, bytes: uint32(it.size), bulk: bulk}
	o.final = g.answersAtOnce(o, p)
	if ahead {
		f.join(&it)
	} else {
		f.closeGroup()
	}
	from := len(g.tx.scratch)
	switch o.Kind {
	case Put:
		it.kind = wire.KindChunk
		g.tx.scratch = g.tx.appendChunk(o, p.at, int(p.n))
	case LargeMessage:
		it.kind = wire.KindMessageChunk
		g.tx.scratch = (&wire.MessageChunk{ID: o.ID, Position: p.at, Total: uint64(o.size()), Size: uint32(p.n)}).Append(g.tx.scratch)
	case Serve:
		it.kind = wire.KindGetData
		g.tx.scratch = (&wire.GetData{Op: o.ID, Position: p.at, Total: uint64(o.size()), Size: uint32(p.n),
			Final: o.final}).Append(g.tx.scratch)
	default: // Get and Flush have no bytes to send
	}
	switch {
	case o.final && !ahead, p.n <= smallOp && g.defers(len(payload)):
		f.reserve(o, payload)
	case p.n <= smallOp && o.Kind == Serve:
		n := len(g.tx.scratch)
		g.tx.scratch = append(g.tx.scratch, make([]byte, p.n)...)
		if !o.region().Read(o.Offset+p.at, g.tx.scratch[n:]) {
			o.padded = true
		}
		g.seal(from)
	case p.n <= smallOp && o.Kind != Serve:
		if !mem.Try(func() { g.tx.scratch = append(g.tx.scratch, payload...) }) {
			g.tx.scratch = g.tx.scratch[:from]
			g.s.fault(o)
			return
		}
		g.seal(from)
	case ahead:
		g.tx.group = append(g.tx.group, slice{b: payload, owner: owner{op: o, region: o.region()}})
	case g.sums:
		f.addSummed(o, p, payload)
		it.sum = len(f.out.Sums)
	default:
		f.add(payload, owner{op: o, region: o.region()})
	}
	o.pins++
	o.out++
	f.entry(&it)
}

// appendChunk gives scratch with the header of n bytes of a put, from position at on.
func (tx *writeHalf) appendChunk(o *Op, at uint64, n int) []byte {
	_, base := o.from(at)
	return (&wire.Chunk{Op: o.ID, Token: o.Token, Region: o.Region, Base: base, Total: uint64(o.size()),
		Position: at, Size: uint32(n), Notify: o.Notify != nil, Unhurried: o.Unhurried}).Append(tx.scratch)
}

// Wrote closes the bracket of a write call: the first n bytes of the plan are with the kernel.
func (g *Generation) Wrote(now time.Duration, out *rma.Gather, n int) error {
	s := g.s
	s.now = now
	if !g.tx.writing || n < 0 || n > out.Size() {
		return fmt.Errorf("session: %d bytes reported of a plan of %d (open: %v)", n, out.Size(), g.tx.writing)
	}
	s.stats.BytesOut += uint64(n)
	g.lane.BytesOut += uint64(n)
	for _, p := range out.Pins {
		if p.Padded && g.tx.owners[p.Index].op != nil {
			g.tx.owners[p.Index].op.padded = true
		}
	}
	g.tx.learnSums(out)
	done := g.settlePlan(out, n)
	g.tx.writing = false
	g.failUnreadable(out)
	out.Reset() // before anything is unpinned: after a panic, the owner writes whatever out still holds
	g.endCaptures()
	g.unpinPlan()
	if done < len(g.tx.plan) {
		g.returnPlan(g.tx.plan[done:])
	}
	clear(g.tx.plan)
	g.tx.plan = g.tx.plan[:0]
	if g.out.earlyAck > g.out.acked {
		if err := g.advance(g.out.earlyAck); err != nil {
			return err
		}
	}
	var err error
	if g.card != nil {
		err = g.closeWrite()
	}
	if g.fenced {
		s.quietIfIdle(g)
	}
	return err
}

// settlePlan numbers what has been begun and keeps the rest of the frame that was cut off; it gives the index of
// the first entry that was not begun.
func (g *Generation) settlePlan(out *rma.Gather, n int) int {
	at := 0
	for i := range g.tx.plan {
		p := &g.tx.plan[i]
		begun := at < n || p.rest || p.ctl || p.led
		if !begun {
			return i
		}
		end := at + p.size
		if p.frames > 0 && !p.rest {
			g.begin(p)
		}
		if end > n {
			g.tx.keep(out, max(at, n), end)
			if !p.led && p.frames > 0 {
				g.tx.restFrames, g.tx.restBytes = 0, 0
			}
			if p.frames > 0 {
				g.tx.restFrames += p.frames
				g.tx.restBytes += end - max(at, n)
			}
		} else if p.frames > 0 {
			g.out.whole += uint64(p.frames)
			g.tx.restFrames, g.tx.restBytes = 0, 0
		}
		at = end
	}
	return len(g.tx.plan)
}

// begin numbers a frame whose first byte has been written.
func (g *Generation) begin(p *planned) {
	g.out.sent += uint64(p.frames)
	switch p.kind {
	case wire.KindBatch:
		p.seg.begun = true
		g.queue.segs.pop()
		p.seg.channel.unwritten -= p.seg.size
		g.s.caughtUp(p.seg.channel)
	case wire.KindGetRequest, wire.KindNotify, wire.KindForget, wire.KindGetDone:
		g.queue.counted.pop()
		if p.op != nil {
			p.op.begun = true
		}
	case wire.KindPlaced:
		p.op.begun = true
		g.card.post(g.s, &p.item)
		g.lane.BytesOut += uint64(p.item.n)
	default:
		if p.puts == nil {
			p.op.begun = true
			if g.card != nil && p.kind == wire.KindChunk && p.op.size() > smallOp && g.card.refusedKey(p.op) {
				g.s.stats.FallbackBytes += uint64(p.n)
			}
			break
		}
		for _, o := range p.puts.ops {
			o.begun = true
		}
	}
	g.out.items.push(p.item)
}

// keep copies the bookkeeping of the plan's bytes from..to, which are still to be written. Scratch is reused by the next
// plan, so its bytes are copied. A segment stays as it is until its last message is acknowledged, which is not before it is written.
func (tx *writeHalf) keep(out *rma.Gather, from, to int) {
	at := 0
	for i, b := range out.Bufs {
		lo, hi := max(from, at), min(to, at+len(b))
		if lo < hi {
			part := b[lo-at : hi-at : hi-at]
			o := tx.owners[i]
			if o.scratch() {
				part = clone(part)
			}
			tx.rest = append(tx.rest, slice{b: part, owner: o})
			tx.owners[i].copied = nil // it goes on with the rest
		}
		at += len(b)
	}
}

// unpinPlan lets go of the operations that the plan named.
func (g *Generation) unpinPlan() {
	s := g.s
	owners := g.tx.owners
	for i := range owners {
		if o := owners[i].op; o != nil {
			s.unpin(o)
		}
		g.tx.freeCopy(owners[i].copied)
		owners[i] = owner{}
	}
	for i := range g.tx.plan {
		switch p := &g.tx.plan[i]; {
		case p.op != nil:
			s.unpin(p.op)
		case p.puts != nil:
			for _, o := range p.puts.ops {
				s.unpin(o)
			}
		}
	}
}

// returnPlan gives back the chunks that were not begun; messages and small frames are still in their queues.
func (g *Generation) returnPlan(plan []planned) {
	for i := len(plan) - 1; i >= 0; i-- {
		p := &plan[i]
		if p.frames == 0 {
			continue
		}
		g.out.inFlight -= uint64(p.bytes)
		if p.bulk {
			g.out.bulk -= int(p.bytes)
		}
		if p.isPut() {
			g.out.chunks -= int(p.frames)
		}
		if p.puts != nil {
			for _, o := range slices.Backward(p.puts.ops) {
				g.takeAgain(o, span{n: uint64(o.size())})
			}
			g.s.pool.freeBundle(p.puts)
		}
		if p.op == nil || p.seg != nil {
			continue
		}
		switch p.kind {
		case wire.KindChunk, wire.KindPlaced, wire.KindMessageChunk, wire.KindGetData:
			g.takeAgain(p.op, span{at: p.at, n: uint64(p.n), sum: p.value, summed: p.summed})
		default: // small frames are still in their queue
		}
	}
}

// takeAgain gives back a part that was planned and not begun.
func (g *Generation) takeAgain(o *Op, p span) {
	g.s.spent(o)
	o.giveBack(p)
	if o.unsent() {
		g.s.offerAgain(g, o)
	}
}

// giveBack returns a part that was taken: it must be sent again, here or elsewhere.
func (o *Op) giveBack(p span) {
	if o.ended || o.canceling {
		return
	}
	if o.size() == 0 {
		o.emptyTaken = false
		return
	}
	b := o.setback()
	if k := len(b.returned) - 1; o.vector != nil && k >= 0 && b.returned[k].at == p.at+p.n { // a plan returns hundreds, last first
		b.returned[k] = span{at: p.at, n: p.n + b.returned[k].n}
		return
	}
	b.returned = append(b.returned, p)
}

// offerAgain puts an operation whose chunk was not begun back into the queue that it came from, unless it is there still.
func (s *Session) offerAgain(g *Generation, o *Op) {
	for _, have := range o.on {
		if have == g {
			return
		}
	}
	if g.fenced {
		return
	}
	if !g.takesData() {
		s.reofferOne(o)
		return
	}
	o.enter(g)
	if o.small() {
		g.queue.small.push(o)
	} else {
		g.queue.offers.push(o)
	}
}
