package steering

import (
	"math"
	"math/rand/v2"
	"time"

	"railyard/internal/support/events"
	"railyard/test/internal/steergen"
)

// link is one direction of a plane: a drop-tail queue, a wire with a delay, and random loss.
type link struct {
	*steergen.Rail
	clock  *clock
	random *rand.Rand
	freeAt time.Duration // when the queue is empty
	rate   float64       // from which freeAt was computed
	wire   events.FIFO[packet]
	nextAt time.Duration // when the first packet on the wire arrives
	lastAt time.Duration // when the latest packet arrives; a shorter delay must not let the next one overtake it
	// dropped counts the packets that have found its queue full.
	dropped int
}

// packet is an ACK, which may come with a segment.
type packet struct {
	to       *socket // nil for cross traffic
	at       time.Duration
	received int64
	latest   uint32
	data     segment
	number   uint32 // of the transmission of data; 0: none
	hops     int    // the links of socket.via that it has entered
}

// drops reports whether a full queue drops packets. Otherwise it is a NIC's, and holds its senders back.
func (l *link) drops() bool { return l.Packet == 0 || l.Switched }

func (l *link) send(p packet) {
	now, size := l.clock.now, p.data.to-p.data.from+headers
	if l.rate != l.Rate { // the queue keeps its bytes, and not the time that they needed at the old rate
		l.freeAt, l.rate = min(l.freeAt, now+seconds((l.freeAt-now).Seconds()*l.rate/l.Rate)), l.Rate
	}
	if l.drops() && (l.freeAt-now).Seconds()*l.Rate+float64(size) > float64(l.Queue) {
		l.dropped++
		return
	}
	l.freeAt = max(l.freeAt, now-seconds(float64(l.Burst)/l.Rate)) + seconds(float64(size)/l.Rate)
	if l.Pause > 0 && l.freeAt%l.PauseEvery < l.Pause {
		l.freeAt += l.Pause - l.freeAt%l.PauseEvery
	}
	if p.to != nil && l.random.Float64() >= l.Loss {
		// Without jitter, flows lock into phase with a drop-tail queue, and one of them takes all the drops.
		l.freeAt += seconds((l.random.Float64() - 0.5) * float64(size) / l.Rate / 10)
		p.at = max(max(l.freeAt, now)+l.Delay, l.lastAt)
		l.nextAt, l.lastAt = min(l.nextAt, p.at), p.at
		l.wire.Push(p)
	}
}

// deliver hands the first packet on the wire to the next link, or to its socket.
func (l *link) deliver() {
	p := l.wire.Pop()
	l.nextAt = math.MaxInt64
	if l.wire.Len() > 0 {
		l.nextAt = l.wire.All()[0].at
	}
	if via := p.to.peer.via; p.hops < len(via) {
		p.hops++
		via[p.hops-1].send(p)
		return
	}
	p.to.handle(&p)
}

// plane is the network behind one rail of every sender. A test may change its Rail while it runs.
type plane struct {
	steergen.Rail
	forward, back link
	// routes, if set, replace each of those two by a series of links.
	routes [2][]*link
}

func newPlane(c *clock, random *rand.Rand, r steergen.Rail) *plane {
	p := &plane{Rail: r}
	p.forward = link{Rail: &p.Rail, clock: c, random: random, nextAt: math.MaxInt64}
	p.back = p.forward
	c.links = append(c.links, &p.forward, &p.back)
	for range r.Flows {
		from, _ := p.connect()
		from.write(1 << 50)
	}
	if r.Cross > 0 {
		p.sendCrossTraffic()
	}
	return p
}

// connect returns the sender's and the receiver's end of a new connection.
func (p *plane) connect() (near, far *socket) {
	if forth, back := p.routes[0], p.routes[1]; forth != nil {
		near, far = newSocket(forth[0], forth[1:]...), newSocket(back[0], back[1:]...)
	} else {
		near, far = newSocket(&p.forward), newSocket(&p.back)
	}
	near.peer, far.peer = far, near
	return near, far
}

// sendCrossTraffic sends pairs of full packets at random intervals.
func (p *plane) sendCrossTraffic() {
	const size = mss + headers
	l := &p.forward
	for range 2 {
		l.send(packet{data: segment{0, mss}})
	}
	l.clock.after(seconds(l.random.ExpFloat64()*2*size/(p.Cross*p.Rate)), p.sendCrossTraffic)
}
