package fleet

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"railyard/rail/paths"
)

// nic is a node's interface in one subnet.
type nic struct {
	node        *node
	subnet      int
	role        paths.Role
	connections int
	state       nicState
	losses      int // how often it has lost its address
	// drain is the latest drain that was asked for and not undone, or nil.
	drain *drain
}

type nicState uint8

const (
	working   nicState = iota
	noCarrier          // the host knows that the link is down
	blackHole          // packets vanish, and the host does not know
	away               // the host has lost the address, and the node waits for its return
	removed            // the node has given the address up
)

func (c *nic) String() string  { return fmt.Sprintf("%s/%s", c.node, c.name()) }
func (c *nic) name() string    { return fmt.Sprint("eth", c.subnet) }
func (c *nic) address() string { return fmt.Sprintf("10.0.%d.%d:1", c.subnet, c.node.id+1) }

func (c *nic) describe() paths.Address {
	address := c.address()
	return paths.Address{
		Kind: "tcp", Address: address, Bound: address, NIC: c.name(), Subnet: netip.PrefixFrom(paths.IP(address), 24),
		Down: c.state == noCarrier, Away: c.state == away, Role: c.role, Connections: c.connections,
	}
}

// reaches reports whether packets pass between two NICs now. Either NIC may be nil.
func (w *world) reaches(a, b *nic) bool {
	return a != nil && b != nil && a.state == working && b.state == working && a.node.running && b.node.running &&
		(w.routed || a.subnet == b.subnet)
}

// retransmission is how long a lost packet holds up its stream.
const retransmission = 60 * time.Millisecond

var errReset = errors.New("connection reset")

// socket is one end of a stream. Like TCP, it delivers in order, and stalls while its path is broken.
type socket struct {
	w        *world
	nic      *nic
	peer     *socket
	closed   bool
	dialedAt time.Duration
	// inFlight are the packets that the peer has yet to receive. While there are any, the delivery of the first is scheduled.
	inFlight []packet
	// onReset is called if the peer closes first.
	onReset func()
	// conn is set once the handshake is complete at this end. early is what has arrived before that.
	conn  *conn
	early []chunk
	// stalledUntil is when the next packets may arrive at the earliest.
	stalledUntil time.Duration
}

// packet is what happens at the receiver, and when at the earliest.
type packet struct {
	at     time.Duration
	arrive func()
}

func (w *world) newSocket(from, to *nic) *socket {
	s := &socket{w: w, nic: from, dialedAt: w.now}
	s.peer = &socket{w: w, nic: to, peer: s, dialedAt: w.now}
	return s
}

// send has arrive called at the other end, unless that is closed by then.
func (s *socket) send(arrive func()) {
	if !s.closed {
		s.transmit(arrive)
	}
}

func (s *socket) transmit(arrive func()) {
	w := s.w
	delay := max(w.between(w.latency/2, 2*w.latency), s.stalledUntil-w.now)
	for w.chance(w.loss) {
		delay += retransmission
	}
	s.inFlight = append(s.inFlight, packet{w.now + delay, arrive})
	if len(s.inFlight) == 1 {
		w.after(delay, s.deliver)
	}
}

func (s *socket) deliver() {
	w := s.w
	if !w.reaches(s.nic, s.peer.nic) {
		if s.closed {
			s.inFlight = nil
		} else {
			w.after(retransmission, s.deliver)
		}
		return
	}
	first := s.inFlight[0]
	s.inFlight = s.inFlight[1:]
	if len(s.inFlight) > 0 {
		w.after(s.inFlight[0].at-w.now, s.deliver)
	}
	switch {
	case !s.peer.closed:
		first.arrive()
	case !s.closed: // the first reset may have been lost
		s.peer.transmit(s.reset)
	}
}

func (s *socket) close() {
	if !s.closed {
		s.closed = true
		s.transmit(s.peer.reset)
	}
}

func (s *socket) reset() {
	if s.closed {
		return
	}
	s.closed = true
	if s.onReset != nil {
		s.onReset()
	}
}
