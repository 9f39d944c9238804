package steering

import (
	"math"
	"time"

	"railyard/internal/support/events"
)

// This file models what decides the speed of a Linux TCP connection on a lossy or congested path: CUBIC (RFC 9438) with a delay-based
// end of slow start, loss detection by send order with tail loss probes (RFC 8985), a retransmission timeout of at least 200 ms,
// delayed ACKs, and the restart after a pause. Links never reorder, and an ACK reports every packet that has arrived.

const (
	mss           = 1448
	headers       = 66
	initialWindow = 10
	minRTO        = 200 * time.Millisecond
	delayedAck    = 40 * time.Millisecond
	cubicBeta     = 0.7
	cubicC        = 0.4
	// nicQueue is how much of its rate Linux lets a connection queue at the local NIC, and notSent is tcp.DefaultNotSent.
	nicQueue = time.Millisecond
	notSent  = 1 << 20
)

// segment is a range of the stream.
type segment struct{ from, to int64 }

// transmission is one attempt to send a segment.
type transmission struct {
	segment
	number  uint32
	sentAt  time.Duration
	arrived bool
}

// socket is one end of a connection. It counts bytes; their contents are the caller's business.
type socket struct {
	link   *link
	via    []*link // those that follow it
	clock  *clock
	peer   *socket
	closed bool
	// readable is called when received has grown, and writable once when a full socket has space again. Both may be nil.
	readable, writable func()

	// notSent is TCP_NOTSENT_LOWAT.
	notSent int
	// sharers is the number of sockets that divide one socket buffer between them.
	sharers int

	written, next, acked int64
	flight               events.FIFO[transmission] // in the order of sending
	lost                 []segment
	atNIC                events.FIFO[time.Duration] // when its packets leave the NIC's queue
	sent, retransmitted  uint32
	window               cubic
	srtt, rttvar         time.Duration
	recoverUntil         int64 // the sender is in recovery until this is acknowledged
	fullUntil            int64 // the window counts as full until this is acknowledged, as in Linux's tcp_cwnd_validate
	backoff              int
	mayProbe             bool
	sentAt               time.Duration
	retransmit, resume   timer

	received int64
	early    map[int64]int64 // segments behind a gap
	latest   uint32          // number of the latest packet received
	unacked  int64           // bytes received since the last ACK
	ackTimer timer
}

func newSocket(l *link, via ...*link) *socket {
	delay := l.Delay
	for _, next := range via {
		delay += next.Delay
	}
	s := &socket{link: l, via: via, clock: l.clock, early: make(map[int64]int64), mayProbe: true, srtt: 2 * delay, rttvar: delay}
	s.notSent, s.sharers = notSent, 1
	s.window = cubic{size: initialWindow, threshold: math.Inf(1)}
	s.retransmit, s.ackTimer = timer{clock: l.clock, fire: s.timeOut}, timer{clock: l.clock, fire: s.sendAck}
	s.resume = timer{clock: l.clock, fire: s.transmit}
	return s
}

func (s *socket) buffer() int { return s.link.SocketBuffer / s.sharers }

// space returns how many bytes a write may add.
func (s *socket) space() int {
	if s.link.SocketBuffer == 0 {
		return math.MaxInt
	}
	return max(min(s.buffer()-int(s.written-s.acked), s.notSent-int(s.written-s.next)), 0)
}

// blocked reports whether the NIC's queue or the socket's buffer holds back the next packet.
func (s *socket) blocked() bool {
	l := s.link
	for s.atNIC.Len() > 0 && s.atNIC.All()[0] <= s.clock.now {
		s.atNIC.Pop()
	}
	if queue := nicQueue + seconds(float64(l.Queue)/l.Rate); !l.drops() && l.freeAt > s.clock.now+queue {
		// The limit is per connection, so each has a part of a shared NIC's queue.
		own := s.atNIC.All()
		if len(own) >= 2 && float64(len(own)*l.Packet) >= l.Rate*queue.Seconds()/2 {
			s.resume.set(own[(len(own)-1)/2])
			return true
		}
	}
	return s.link.SocketBuffer > 0 && len(s.lost) == 0 && int(s.next-s.acked) >= s.buffer()
}

func (s *socket) rto() time.Duration { return s.srtt + max(4*s.rttvar, minRTO) }

func (s *socket) recovering() bool { return s.acked < s.recoverUntil }

func (s *socket) write(n int64) {
	if s.flight.Len() == 0 {
		s.window.restart(int((s.clock.now - s.sentAt) / s.rto()))
	}
	s.written += n
	s.transmit()
}

// transmit sends what the window allows.
func (s *socket) transmit() {
	idle, next := s.flight.Len() == 0, s.next
	if !s.defers() {
		for s.flight.Len() < int(s.window.size) && !s.blocked() && s.sendNext() {
		}
	}
	if s.flight.Len() >= int(s.window.size) || s.defers() {
		s.fullUntil = s.next
	}
	if idle || s.next > next && !s.recovering() {
		s.arm()
	}
	s.wakeWriter()
}

// defers reports whether the sender waits for more ACKs, to send a burst with segmentation offload: a millisecond of its rate, at most
// 64 KiB or a third of its window, and at least two frames. A large flow that sent single frames, clocked by the ACKs on its peer's data,
// would hardly ever be the one that finds a switch's queue full.
func (s *socket) defers() bool {
	if !s.link.Switched || s.recovering() || s.flight.Len() == 0 {
		return false
	}
	window, frame := int(s.window.size), s.link.Packet
	perMillisecond := int(s.window.size * float64(time.Millisecond) / float64(s.srtt))
	burst := min(max(min(perMillisecond, 64<<10/frame), 2), window/3, int(s.written-s.next)/frame)
	return window-s.flight.Len() < burst
}

// wakeWriter calls writable if half of the space is free.
func (s *socket) wakeWriter() {
	if wake := s.writable; wake != nil && s.space() >= s.notSent/2 {
		s.writable = nil
		s.clock.after(wakeup, wake)
	}
}

// sendNext sends a lost segment or else a new one, and reports whether there was either.
func (s *socket) sendNext() bool {
	for len(s.lost) > 0 {
		seg := s.lost[0]
		s.lost = s.lost[1:]
		if seg.to > s.acked {
			s.retransmitted++
			s.send(seg)
			return true
		}
	}
	if s.next == s.written {
		return false
	}
	seg := segment{s.next, min(s.next+int64(max(mss, s.link.Packet)), s.written)}
	s.next = seg.to
	s.send(seg)
	return true
}

func (s *socket) send(seg segment) {
	s.sent++
	s.sentAt = s.clock.now
	s.flight.Push(transmission{segment: seg, number: s.sent, sentAt: s.sentAt})
	s.emit(packet{data: seg, number: s.sent})
	if !s.link.drops() {
		s.atNIC.Push(s.link.freeAt)
	}
}

func (s *socket) sendAck() { s.emit(packet{}) }

func (s *socket) emit(p packet) {
	p.to, p.received, p.latest, s.unacked = s.peer, s.received, s.latest, 0
	s.ackTimer.set(0)
	s.link.send(p)
}

func (s *socket) handle(p *packet) {
	if s.closed {
		return
	}
	s.handleAck(p.received, p.latest)
	if p.number != 0 {
		s.handleData(p.data, p.number)
	}
}

func (s *socket) handleData(p segment, number uint32) {
	if flight := s.peer.flight.All(); len(flight) > 0 && number >= flight[0].number {
		flight[number-flight[0].number].arrived = true
	}
	s.latest = number
	before, inOrder := s.received, p.from == s.received && len(s.early) == 0
	if p.from > s.received {
		s.early[p.from] = p.to
	}
	for to, ok := p.to, p.from == s.received; ok; to, ok = s.early[to] {
		delete(s.early, s.received)
		s.received = to
	}
	second := s.link.Packet > 0 && s.unacked > 0 // Linux acknowledges two small segments once they have been read
	s.unacked += p.to - p.from
	if !inOrder || s.unacked > mss || second {
		s.sendAck()
	} else if s.ackTimer.due == 0 {
		s.ackTimer.set(s.clock.now + delayedAck)
	}
	if s.received > before && s.readable != nil {
		s.readable()
	}
}

// handleAck takes every packet up to latest out of flight. Those that have not arrived are lost, since a later one has.
func (s *socket) handleAck(received int64, latest uint32) {
	advanced, inFlight, delivered, lost := received > s.acked, s.flight.Len(), 0, false
	if s.acked < s.fullUntil {
		inFlight = max(inFlight, int(s.window.size))
	}
	s.acked = max(s.acked, received)
	var rtt time.Duration
	for s.flight.Len() > 0 && s.flight.All()[0].number <= latest {
		if p := s.flight.Pop(); p.arrived {
			delivered, rtt = delivered+1, s.clock.now-p.sentAt
		} else {
			s.lost, lost = append(s.lost, p.segment), true
		}
	}
	if delivered > 0 {
		s.rttvar += ((s.srtt - rtt).Abs() - s.rttvar) / 4
		s.srtt += (rtt - s.srtt) / 8
	}
	switch {
	case lost && !s.recovering():
		s.recoverUntil = s.next
		s.window.reduce()
		s.sendNext() // the fast retransmission does not wait for the window
	case delivered > 0 && (!s.recovering() || s.window.size < s.window.threshold):
		s.window.grow(s.clock.now, rtt, delivered, inFlight)
	}
	if advanced {
		s.backoff, s.mayProbe = 0, true
	}
	s.transmit()
	if advanced || lost {
		s.arm()
	}
}

func (s *socket) probesTail() bool { return s.mayProbe && !s.recovering() }

func (s *socket) arm() {
	wait := s.rto() << s.backoff
	switch {
	case s.flight.Len() == 0:
		s.retransmit.set(0)
		return
	case s.probesTail() && s.flight.Len() == 1: // its ACK may be delayed
		wait = min(wait, 2*s.srtt+minRTO)
	case s.probesTail():
		wait = min(wait, 2*s.srtt+2*time.Millisecond)
	}
	s.retransmit.set(s.clock.now + wait)
}

func (s *socket) timeOut() {
	switch {
	case s.closed || s.flight.Len() == 0:
		return
	case s.probesTail():
		s.mayProbe = false
		if !s.sendNext() {
			s.send(s.flight.All()[s.flight.Len()-1].segment) // if the original was lost, handleAck counts that
		}
	default:
		if !s.recovering() {
			s.window.reduce()
		}
		var missing []segment
		for s.flight.Len() > 0 {
			missing = append(missing, s.flight.Pop().segment)
		}
		s.lost = append(missing, s.lost...)
		s.window.size, s.recoverUntil, s.backoff = 1, s.next, min(s.backoff+1, 8)
		s.sendNext()
	}
	s.arm()
}

// cubic is a congestion window, in packets.
type cubic struct {
	size, threshold float64
	peak            float64       // the size at the latest loss
	reno            float64       // the size that Reno would have
	epoch           time.Duration // when growth began; 0: it has not
	plateau         float64       // seconds from epoch until the curve reaches peak
	minRTT          time.Duration
}

func (c *cubic) reduce() {
	if c.size < c.peak {
		c.peak = c.size * (1 + cubicBeta) / 2
	} else {
		c.peak = c.size
	}
	c.threshold = max(c.size*cubicBeta, 2)
	c.size, c.epoch = c.threshold, 0
}

// restart halves the window for each timeout that a pause has lasted.
func (c *cubic) restart(timeouts int) {
	if timeouts > 0 {
		c.size, c.epoch = max(math.Ldexp(c.size, -timeouts), min(c.size, initialWindow)), 0
	}
}

// grow opens the window, unless the sender does not use it.
func (c *cubic) grow(now, rtt time.Duration, delivered, inFlight int) {
	if c.minRTT == 0 || rtt < c.minRTT {
		c.minRTT = rtt
	}
	if c.size < c.threshold {
		if c.size >= 16 && delivered > 1 && rtt > c.minRTT+min(max(c.minRTT/8, 4*time.Millisecond), 16*time.Millisecond) {
			c.threshold = c.size
		} else if c.size < 2*float64(inFlight) {
			c.size += float64(delivered)
		}
		return
	}
	if inFlight < int(c.size) {
		return
	}
	if c.epoch == 0 {
		c.peak = max(c.peak, c.size)
		c.epoch, c.reno, c.plateau = now, c.size, math.Cbrt((c.peak-c.size)/cubicC)
	}
	share, t := float64(delivered)/c.size, (now-c.epoch+c.minRTT).Seconds()-c.plateau
	c.reno += share * 3 * (1 - cubicBeta) / (1 + cubicBeta)
	target := min(c.peak+cubicC*t*t*t, 1.5*c.size)
	c.size = max(c.size+share*max(target-c.size, 0), c.reno)
}
