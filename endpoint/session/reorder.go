package session

import (
	"cmp"
	"slices"

	"railyard/internal/feature"
	"railyard/wire"
)

// sequence restores the order of one of the peer's channels (rule 11).
//
// Invariant: only owner delivers from it, and owner's read stays open until no stash is due. So once a message and all before it
// are acknowledged, it has left the sequence.
type sequence struct {
	next    uint64
	owner   *Generation
	stashes []*stash // by number
}

// stash holds copies of consecutive messages that arrived before their turn.
type stash struct {
	first    uint64
	messages []held
	bytes    []byte
	weight   uint64
}

// ordering is a reader's part in restoring order.
type ordering struct {
	current *sequence // of the batch being parsed; nil if that is not numbered
	number  uint64    // of its next message
	owned   []*sequence
	emptied []*stash // their bytes are being delivered
}

const (
	// maxStashed bounds the weight of all stashes. A sender overshoots maxFlight only by its open segments.
	maxStashed     = maxFlight + 4<<20
	maxFreeStashes = 64
	// longRead is more than two of the largest packets that a NIC coalesces.
	longRead = 160 << 10
	maxLag   = 4 << 20
)

// weight returns what a message occupies in a stash. Both ends compute the same value.
func (q *queued) weight() uint64 {
	return cost(len(q.payload), len(q.headers)+len(q.target.S)+len(q.sender.String())+len(q.typ.String()))
}

func (st *stash) end() uint64 { return st.first + uint64(len(st.messages)) }

func (st *stash) keep(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	st.bytes = append(st.bytes, b...)
	return slices.Clip(st.bytes[len(st.bytes)-len(b):])
}

// batchIn starts a batch.
func (g *Generation) batchIn(f wire.Batch) error {
	s, o := g.s, &g.order
	if f.Numbered && !s.Has(feature.Sequence) {
		return protocolError("a numbered batch in a session without that feature")
	}
	g.rx.batch, g.rx.batchN, o.current = int(f.Size), int(f.Count), nil
	g.acks.ackNow = g.acks.ackNow || f.AckNow
	if !s.cfg.Opener {
		s.sched.Follow(g.lane.path)
	}
	if f.Numbered {
		if o.current, o.number = &s.recv.sequences[f.Channel], f.First; o.current.owner == g {
			g.catchUp(o.current)
		}
	}
	return nil
}

// noteLag tracks whether most bytes of numbered batches arrive in long reads. If so, the reader is the bottleneck and not the rail,
// and reordering would only slow it down.
func (g *Generation) noteLag(read int) {
	if g.order.current == nil || g.Landing() {
		return
	}
	if read < longRead {
		read = -read
	}
	g.s.recv.lag = min(max(g.s.recv.lag+read, 0), maxLag)
}

// takeTurn reports whether the message being parsed may be delivered now. If not, it must be stashed.
func (g *Generation) takeTurn() bool {
	o := &g.order
	q := o.current
	if q == nil {
		return true
	}
	if o.number != q.next || q.owner != nil && q.owner != g {
		return false
	}
	if q.owner == nil {
		q.owner = g
		o.owned = append(o.owned, q)
	}
	q.next++
	o.number++
	return true
}

// stash keeps the message being parsed until its turn.
func (g *Generation) stash(d *Delivery, large *assembly) error {
	s, q, number := g.s, g.order.current, g.order.number
	i, _ := slices.BinarySearchFunc(q.stashes, number+1, func(st *stash, n uint64) int { return cmp.Compare(st.first, n) })
	if number < q.next || i > 0 && number < q.stashes[i-1].end() {
		return protocolError("message %d of a channel arrived twice", number)
	}
	weight := (&queued{target: d.Target, sender: d.Sender, typ: d.Type, headers: d.Headers, payload: d.Payload}).weight()
	if s.recv.stashed+weight > maxStashed {
		return protocolError("more than %d bytes of messages out of order", maxStashed)
	}
	if i == 0 || q.stashes[i-1].end() != number || q.stashes[i-1].weight >= segmentSize {
		q.stashes = slices.Insert(q.stashes, i, s.pool.newStash(number))
		i++
	}
	st := q.stashes[i-1]
	d.Payload, d.Headers = st.keep(d.Payload), st.keep(d.Headers)
	st.messages = append(st.messages, held{d: *d, asm: large})
	st.weight += weight
	s.recv.stashed += weight
	s.stats.MessagesReordered++
	g.order.number++
	return nil
}

// catchUp takes the stashes that are due from a sequence that the generation owns.
func (g *Generation) catchUp(q *sequence) {
	for len(q.stashes) > 0 && q.stashes[0].first <= q.next {
		st := q.stashes[0]
		q.stashes[0], q.stashes = nil, q.stashes[1:]
		for i := range st.messages {
			if m := &st.messages[i]; m.asm != nil {
				g.holdPlace(&m.d, m.asm)
			} else if !g.s.recv.withhold(&m.d) {
				g.rx.deliver = append(g.rx.deliver, m.d)
			}
		}
		q.next = st.end()
		g.s.recv.stashed -= st.weight
		g.order.emptied = append(g.order.emptied, st)
	}
}

// resumeOrder runs when the reader has nothing left to deliver. It takes what has become due, or else gives up its sequences.
func (g *Generation) resumeOrder() {
	o := &g.order
	for _, st := range o.emptied {
		g.s.pool.freeStash(st)
	}
	clear(o.emptied)
	o.emptied = o.emptied[:0]
	for _, q := range o.owned {
		g.catchUp(q)
	}
	if len(g.rx.deliver) > 0 {
		return
	}
	for _, q := range o.owned {
		q.owner = nil
	}
	o.owned = o.owned[:0]
}

func (p *pools) newStash(first uint64) *stash {
	last := len(p.freeStashes) - 1
	if last < 0 {
		return &stash{first: first}
	}
	st := p.freeStashes[last]
	p.freeStashes, st.first = p.freeStashes[:last], first
	return st
}

func (p *pools) freeStash(st *stash) {
	if len(p.freeStashes) < maxFreeStashes {
		clear(st.messages)
		*st = stash{messages: st.messages[:0], bytes: st.bytes[:0]}
		p.freeStashes = append(p.freeStashes, st)
	}
}
