package session

import (
	"railyard/rma"
	"railyard/wire"
)

// This file: pieces of operations that travel as a group, their headers ahead of their payloads, so that the peer reads several to
// where they belong by one call. To the rules such a piece is a frame like any other, but that it has begun when its group has. So a group
// is no longer than one chunk of the lane may be.

// maxGroupHeaders is the longest Chunks frame, in bytes.
const maxGroupHeaders = (1 + wire.MaxChunks) * wire.HeaderSize

// group is the one that a plan ends with and that is still open; its payloads are in Generation.group.
type group struct {
	first int    // the plan's entry of its first piece, which all headers belong to
	at    int    // where they begin in scratch
	size  uint64 // bytes of payload
}

// ahead tells whether a piece may go in a group: where two of its size fit.
func (f *filler) ahead(p span) bool {
	return !f.g.sums && p.n > smallOp && p.n <= f.g.lane.chunk()/2
}

// join takes a piece into the group; its header is appended to scratch next.
func (f *filler) join(p *planned) {
	g := f.g
	n := uint64(p.n)
	if len(g.tx.group) == wire.MaxChunks || f.group.size+n > g.lane.chunk() {
		f.closeGroup()
	}
	if len(g.tx.group) == 0 {
		f.group = group{first: len(g.tx.plan), at: len(g.tx.scratch), size: n}
		g.tx.scratch = wire.AppendChunksHeader(g.tx.scratch)
		p.size += wire.HeaderSize
		return
	}
	f.group.size += n
	p.led = true
	p.size -= wire.HeaderSize
	f.size += wire.HeaderSize
	g.tx.plan[f.group.first].size += wire.HeaderSize
}

// closeGroup puts the payloads behind the headers. One by itself is a frame like any other.
func (f *filler) closeGroup() {
	g := f.g
	switch n, at := len(g.tx.group), f.group.at; n {
	case 0:
		return
	case 1:
		g.tx.scratch = append(g.tx.scratch[:at], g.tx.scratch[at+wire.HeaderSize:]...)
		g.tx.plan[f.group.first].size -= wire.HeaderSize
		f.size -= wire.HeaderSize
	default:
		wire.PatchChunks(g.tx.scratch[at:], n)
	}
	for _, s := range g.tx.group {
		if s.op.final {
			f.reserve(s.op, s.b)
		} else {
			f.add(s.b, s.owner)
		}
	}
	clear(g.tx.group)
	g.tx.group = g.tx.group[:0]
}

// handleGroup takes the headers of a group. Where one is malformed, what is before it still lands.
func (g *Generation) handleGroup(h wire.Header, head, heads []byte) error {
	n, err := wire.ParseChunks(h, head, heads)
	if err != nil {
		return broken(err)
	}
	for i := range n {
		if !g.announce(heads[i*wire.HeaderSize:][:wire.HeaderSize]) {
			break
		}
	}
	return nil
}

// announce takes one header of a group. False: it was the last, as it is malformed.
func (g *Generation) announce(head []byte) bool {
	h, err := wire.ParseHeader(head)
	switch {
	case err != nil:
		err = broken(err)
	case !h.Kind.Piece() || h.Body == 0 || g.sums || h.Row():
		err = protocolError("unexpected %v frame of %d bytes in a chunk group", h.Kind, h.Body)
	default:
		err = g.startLanding(h, head)
	}
	l := g.rx.land
	g.rx.land = landing{}
	l.ahead, l.bad = true, err
	g.rx.next.push(l)
	return err == nil
}

// startNext begins with the next payload of the group.
func (g *Generation) startNext() error {
	if g.rx.land = g.rx.next.pop(); g.rx.land.bad != nil {
		err := g.rx.land.bad
		g.rx.land = landing{}
		return err
	}
	return g.takeBuffered()
}

// planGroup has the payloads that follow the landing one, of which n bytes are in the plan, read by the same call. False: not all of
// them, so that nothing else may be read behind them.
func (g *Generation) planGroup(sc *rma.Scatter, n int) bool {
	sc.Parts = g.rx.parts[:0]
	for i := range g.rx.next.all() {
		l := g.rx.next.at(i)
		if n += l.left; l.bad != nil || n > g.s.cfg.MaxChunk || g.destination(l) == nil {
			return false
		}
		sc.Parts = append(sc.Parts, rma.Part{Buf: l.dst, Region: l.region})
		g.rx.parts = sc.Parts
	}
	return true
}

// advanceGroup notes n bytes that a read call brought behind the first payload. It gives how many of them are behind the group.
func (g *Generation) advanceGroup(sc *rma.Scatter, n int) (int, error) {
	parts := sc.Parts
	defer clear(g.rx.parts) // an idle generation keeps nobody's memory alive
	for i := 0; i < len(parts) && n > 0; i++ {
		g.rx.land = g.rx.next.pop()
		k := min(n, len(parts[i].Buf))
		g.rx.land.dst = g.rx.land.dst[k:]
		n -= k
		if g.rx.land.left -= k; g.rx.land.left > 0 {
			break
		}
		if err := g.landed(); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// lands tells whether a payload of the operation is landing, or lined up.
func (g *Generation) lands(id wire.OpID) bool {
	if g.rx.pause.task == taskStore { // it may be among the small puts
		return true
	}
	if l := &g.rx.land; l.left > 0 && l.kind == wire.KindChunk && l.id == id {
		return true
	}
	for i := range g.rx.next.all() {
		if l := g.rx.next.at(i); l.kind == wire.KindChunk && l.id == id {
			return true
		}
	}
	return false
}

// unpinLandings closes a read call's hold on the memory of gets.
func (g *Generation) unpinLandings() {
	g.rx.land.unpin(g.s)
	for i := range g.rx.next.all() {
		g.rx.next.at(i).unpin(g.s)
	}
}

func (l *landing) unpin(s *Session) {
	if l.pinned {
		l.pinned = false
		s.unpin(l.op)
	}
}
