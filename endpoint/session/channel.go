package session

import (
	"fmt"

	"railyard/internal/feature"
	"railyard/internal/sched"
	"railyard/rma"
	"railyard/wire"
)

// channel is an ordered queue of messages (rule 11). Its segments get a lane only when that has room, so a backlog is tied to none.
// With feature.Sequence they may be in flight on several lanes; without it the channel drains before it changes lanes.
//
// Invariant: flight and then waiting hold the messages from released to next, in order. again is those in flight without a lane.
type channel struct {
	id       uint8
	next     uint64 // the number of the next message
	released uint64 // all messages below this number are acknowledged
	flight   fifo[*segment]
	again    fifo[*segment]
	waiting  fifo[*segment]
	open     *segment    // the last one, while it may take more
	gen      *Generation // of the latest assignment
	moveTo   *sched.Path // where it goes once it has drained

	unassigned, assigned int // bytes without a lane, and unacknowledged on one
	unwritten            int
	early                uint64 // the weight of acknowledged segments behind an unacknowledged one
}

// bucket maps the targets that hash to it to a channel. It changes channels only when all its messages are released.
type bucket struct {
	channel uint8
	end     uint64 // channel.next after its latest message
}

const (
	bucketCount = 256
	// maxFlight bounds the weight of all channels' messages in flight, and so what the peer may have to reorder.
	maxFlight = 32 << 20
	// maxEarly is how far a channel runs ahead of a lane that lags.
	maxEarly = 4 << 20
)

// voidTarget is the target of a system message that stands in for one which was given up, so that numbers have no gap.
const voidTarget = "railyard-$void"

// channelFor returns the channel for the next message to a target. There are as many channels as rails.
func (s *Session) channelFor(target *Name) *channel {
	m := &s.send
	for len(m.channels) < min(max(len(s.lanes), 1), wire.MaxChannels) {
		m.channels = append(m.channels, &channel{id: uint8(len(m.channels))})
	}
	b := &m.buckets[target.bucket]
	if m.channels[b.channel].released >= b.end {
		b.channel = target.bucket % uint8(len(m.channels))
	}
	c := m.channels[b.channel]
	b.end = c.next + 1
	return c
}

// enqueue appends a message to its channel.
func (s *Session) enqueue(q *queued) {
	c := s.channelFor(q.target)
	seg := c.open
	fresh := seg == nil || !seg.takes(s) || seg.gen != nil && !seg.gen.takesData()
	if fresh {
		seg = s.newSegment(c, c.next)
		c.open = seg
		c.waiting.push(seg)
	}
	c.next++
	size, weight := seg.add(q)
	c.unwritten += size
	s.stats.MessagesSent++
	if g := seg.gen; g != nil {
		s.send.flight += weight
		g.carry(c, 1, size)
		s.wake(g)
		return
	}
	c.unassigned += size
	if fresh {
		s.assign(c, true)
	}
}

// carry accounts for n messages of a channel that join the generation's queue.
func (g *Generation) carry(c *channel, n, size int) {
	c.assigned += size
	g.queue.unplanned += size
	g.out.messages += size
	g.out.queued += uint64(n)
}

// route assigns waiting segments to lanes, taking the channels in turn.
func (s *Session) route() {
	m := &s.send
	for i, refused := m.turn, 0; refused < len(m.channels); i++ {
		if refused++; s.assign(m.channels[i%len(m.channels)], false) {
			m.turn, refused = (i+1)%len(m.channels), 0
		}
	}
}

// assign gives the channel's next segment a lane, and reports whether it could. With inline, a lone caller writes it.
func (s *Session) assign(c *channel, inline bool) bool {
	from := &c.again
	if from.len() == 0 {
		if from = &c.waiting; from.len() == 0 || s.send.flight >= maxFlight || c.early >= maxEarly {
			return false
		}
	}
	seg := *from.front()
	g := s.generation(s.pathFor(c, seg))
	if g == nil {
		return false
	}
	if from.drop(); from == &c.waiting {
		c.flight.push(seg)
		s.send.flight += seg.weight
	}
	seg.gen, c.gen, seg.limit = g, g, g.lane.segmentLimit()
	c.unassigned -= seg.size
	g.queue.segs.push(seg)
	g.carry(c, seg.count, seg.size)
	g.time(seg.at)
	s.wakeInline(g, inline && g.idle() && g.queue.segs.len() == 1)
	return true
}

// pathFor returns the path for the channel's next segment, or nil if that must wait.
func (s *Session) pathFor(c *channel, seg *segment) *sched.Path {
	f := sched.Flow{Next: uint64(seg.size), Waiting: uint64(c.unassigned), InFlight: uint64(c.assigned)}
	if c.assigned > 0 {
		f.On = c.gen.lane.path
	}
	numbered := s.Has(feature.Sequence)
	if numbered && !s.send.peerBehind {
		return s.sched.Stripe(f, s.takesMessages)
	}
	if c.moveTo == nil || !c.moveTo.Carries() {
		c.moveTo = s.sched.Move(f)
	}
	p := c.moveTo
	if p == nil || !numbered && f.On != nil && p != f.On {
		return nil
	}
	if c.moveTo = nil; !s.takesMessages(p) {
		return nil
	}
	return p
}

func (s *Session) takesMessages(p *sched.Path) bool {
	l := s.lanes[p.ID]
	return l.current.out.messages < l.smallLimit()
}

// segmentLimit returns the size up to which a segment grows once it has a lane.
func (l *Lane) segmentLimit() int {
	if l.Rate == 0 {
		return segmentSize
	}
	return int(min(max(l.Rate*0.002, 8<<10), segmentSize))
}

// release finishes the acknowledged messages at the front of a channel. The peer cannot have delivered those behind a gap.
func (s *Session) release(c *channel) {
	for c.flight.len() > 0 {
		seg := *c.flight.front()
		s.releaseMessages(seg)
		c.released = seg.number + uint64(seg.released)
		if seg.released < seg.count {
			return
		}
		c.flight.drop()
		c.early -= seg.weight
		s.send.flight -= seg.weight
		s.pool.freeSegment(seg)
	}
}

func (s *Session) releaseMessages(seg *segment) {
	var rest []queued // read back from the segment, if any has to be retained
	for seg.released < seg.acked {
		r := &seg.series[seg.first]
		n := min(seg.acked-seg.released, r.n)
		if r.large == nil && len(s.send.retained) > 0 && s.send.retained[r.target.S] != nil {
			if rest == nil {
				rest = seg.unreleased()
			}
			s.send.retainSmall(rest[:n])
		}
		if rest != nil {
			rest = rest[n:]
		}
		seg.released += n
		if r.n -= n; r.n == 0 {
			seg.first++
		}
		if o := r.large; o != nil {
			s.send.retainLarge(o)
			s.spent(o)
			s.progress(o)
		} else {
			s.left(r.wave, n)
		}
	}
}

// requeue takes the channel's unacknowledged messages off a settled generation. They keep their numbers. The peer has rejected the
// first such message of the segment rejected, if that is not nil.
func (s *Session) requeue(c *channel, g *Generation, rejected *segment) {
	old := c.flight.all()
	c.flight.reset()
	c.again.reset()
	for _, seg := range old {
		c.flight.push(seg)
		if seg.gen == nil {
			c.again.push(seg)
		}
		if seg.gen != g || seg.acked == seg.count {
			continue
		}
		back := seg.unreleased()[seg.acked-seg.released:]
		if seg == rejected {
			back = s.strike(back)
		}
		s.truncate(seg)
		s.repack(c, seg.number+uint64(seg.acked), back)
	}
	s.release(c)
}

// truncate reduces a segment to its acknowledged messages.
func (s *Session) truncate(seg *segment) {
	c := seg.channel
	seg.close()
	seg.count, seg.shared = seg.acked, true
	c.assigned -= seg.size
	if !seg.begun {
		c.unwritten -= seg.size
	}
	s.send.flight -= seg.weight
	seg.weight = 0
	for _, q := range seg.unreleased() {
		seg.weight += q.weight()
	}
	s.send.flight += seg.weight
	c.early += seg.weight
}

// repack puts rerouted messages, numbered from number on, into new segments.
func (s *Session) repack(c *channel, number uint64, messages []queued) {
	var seg *segment
	for i := range messages {
		if seg == nil || !seg.takes(s) {
			seg = s.newSegment(c, number+uint64(i))
			c.flight.push(seg)
			c.again.push(seg)
		}
		size, weight := seg.add(&messages[i])
		c.unassigned += size
		c.unwritten += size
		s.send.flight += weight
	}
}

// strike blames the first of the messages for the end of a generation, and gives it up the second time (rule 4).
func (s *Session) strike(messages []queued) []queued {
	q := &messages[0]
	if q.strikes++; q.strikes < 2 || q.void() {
		return messages
	}
	void := queued{target: Inline(voidTarget), system: true, wave: q.wave}
	if s.Has(feature.Sequence) {
		s.waves.rejoin(q.wave)
	}
	s.giveUp(q, fmt.Errorf("the message to %s was rejected on two connections: %w", q.target, rma.ErrMalformed))
	if !s.Has(feature.Sequence) {
		return messages[1:]
	}
	*q = void
	return messages
}

func (q *queued) void() bool { return q.system && q.target.S == voidTarget }
