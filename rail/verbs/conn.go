//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"railyard/rail"
	"railyard/rma"
)

// errRunning is the answer to the handshake's calls after Run.
var errRunning = errors.New("verbs: handshake I/O after Run")

// The lives of a connection, in the only order that they can take.
const (
	handshake uint32 = iota
	running
	// over: the link is called no more.
	over
)

// Conn is one generation's queue pair, and the TCP connection by which it was wired up: see rail.Conn and rail.OneSided.
//
// Its goroutines are carry (the only one that calls lost and reads), the writer, the watcher of the TCP connection, and those that wait
// for the device: to expose a region, to stop the queue pair, and after Kill to tear it down.
type Conn struct {
	kind   *Kind
	path   path
	ctl    *net.TCPConn
	dialed bool
	heard  []byte // of the acceptor's greeting. Owner: the reader of the handshake, then carry

	// state goes upwards only; it is read before each call of the link.
	state atomic.Uint32
	kick  chan struct{} // capacity 1: there is one token, so there is one kick
	stop  chan struct{} // closed when state becomes over

	link    rail.Link   // set once by Run, before state is running
	placer  rail.Placer // the link, where it is one
	direct  rail.Direct // likewise
	lost    func(error)
	session sessionDone

	domain    *domain // set by carry, before it is wired up
	in        inbound // Owner: carry
	out       outbound
	exposures exposures
	peerReads atomic.Bool // it is wired up, and the peer accepts offers

	// reading is held by carry from the end of the wire-up on, which is whenever it may call the link.
	reading sync.Mutex
	// writing is held while a goroutine fills and posts. It guards plan.
	writing sync.Mutex
	plan    rma.Gather

	mu     sync.Mutex
	killed bool
	cause  error         // the first failure that carry did not find itself; it reports it
	caused chan struct{} // closed when there is one

	works  sync.WaitGroup // carry, the writer and the watcher
	fenced chan struct{}  // closed when the HCA accesses no more memory for the connection
	gone   chan struct{}  // closed when its resources are freed
}

// sessionLink is a link that belongs to a session. Connections of one session may inherit each other's registrations.
type sessionLink interface {
	// SessionDone returns the same channel for all links of a session, and closes it when the session ends.
	SessionDone() <-chan struct{}
}

var _ rail.OneSided = (*Conn)(nil)

// carry makes a connection of a fresh TCP connection.
func (k *Kind) carry(ctl *net.TCPConn, p path, dialed bool) rail.Conn {
	c := &Conn{kind: k, path: p, ctl: ctl, dialed: dialed, kick: make(chan struct{}, 1), stop: make(chan struct{}),
		caused: make(chan struct{}), fenced: make(chan struct{}), gone: make(chan struct{})}
	return c
}

// Read reads in the handshake's life. It takes nothing from the socket beyond p.
func (c *Conn) Read(p []byte) (int, error) {
	if c.state.Load() == running {
		return 0, errRunning
	}
	if err := c.hearGreeting(); err != nil {
		return 0, err
	}
	return c.ctl.Read(p)
}

// hearGreeting takes what the acceptor says first.
func (c *Conn) hearGreeting() (err error) {
	if !c.dialed {
		return nil
	}
	if missing := len(greeting) - len(c.heard); missing > 0 {
		var b [len(greeting)]byte
		var n int
		n, err = io.ReadFull(c.ctl, b[:missing])
		c.heard = append(c.heard, b[:n]...)
	}
	switch {
	case string(c.heard) != greeting[:len(c.heard)]:
		return fmt.Errorf("verbs: %s: %w", c.RemoteAddr(), ErrOtherKind)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return io.EOF
	}
	return err
}

// Write writes in the handshake's life.
func (c *Conn) Write(p []byte) (int, error) {
	if c.state.Load() == running {
		return 0, errRunning
	}
	return c.ctl.Write(p)
}

// SetDeadline bounds the handshake's reads and writes; Run lifts it.
func (c *Conn) SetDeadline(t time.Time) error {
	if c.state.Load() == running {
		return errRunning
	}
	return c.ctl.SetDeadline(t)
}

// LocalAddr is this end's address of the wire-up, "ip:port".
func (c *Conn) LocalAddr() string { return c.ctl.LocalAddr().String() }

// RemoteAddr is the peer's address of the wire-up, "ip:port".
func (c *Conn) RemoteAddr() string { return c.ctl.RemoteAddr().String() }

// Run wires the queue pair up and then pumps, in goroutines; or nothing if the connection has been killed already. What is written
// before the peer has run as well waits in the connection, as far as there is room.
func (c *Conn) Run(link rail.Link, lost func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.killed {
		return
	}
	c.link, c.lost = link, lost
	c.placer, _ = link.(rail.Placer)
	c.direct, _ = link.(rail.Direct)
	if l, ok := link.(sessionLink); ok {
		c.session = l.SessionDone()
	}
	c.out.init()
	if !c.state.CompareAndSwap(handshake, running) {
		panic("verbs: Run was called twice on one connection")
	}
	c.works.Add(2)
	go c.run()
	go c.writeLoop()
}

// Kick wakes the writer goroutine, which goes on with the token.
func (c *Conn) Kick() {
	select {
	case c.kick <- struct{}{}:
	default:
	}
}

// Unacked is not known: a send that is complete has arrived, and says nothing of its bytes before.
func (c *Conn) Unacked() (int, bool) { return 0, false }

// finish forbids every further call of the link. Only mu's holder calls it.
func (c *Conn) finish() {
	if c.state.Swap(over) != over {
		close(c.stop)
	}
}

// fail records a failure for carry to report, and wakes it: at once (now), or when it has applied what had arrived. It does not wait.
func (c *Conn) fail(now bool, err error) {
	c.mu.Lock()
	if c.cause == nil {
		c.cause = err
		close(c.caused)
	}
	if now {
		c.finish()
	}
	c.mu.Unlock()
	c.out.stop()
	if now {
		c.out.interrupt()
	}
	_ = c.ctl.SetReadDeadline(time.Unix(1, 0)) // carry may wait for the peer's wire-up
}

// verdict ends the pump and gives what lost is told: nil where the connection was killed, a failure found elsewhere if there
// was one (it came first, and carry only noticed its effect), else carry's own.
func (c *Conn) verdict(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finish()
	switch {
	case c.killed:
		return nil
	case c.cause != nil:
		return c.cause
	default:
		return err
	}
}
