//go:build linux && (amd64 || arm64) && !noverbs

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

// errRunning is returned by Read, Write and SetDeadline after Run.
var errRunning = errors.New("verbs: handshake I/O after Run")

// The states of a connection, in the order in which it passes through them.
const (
	handshake uint32 = iota
	running
	// over means that no further call of the link begins.
	over
)

// Conn is one generation's queue pair, and the TCP connection that set it up. It implements rail.OneSided.
//
// Its goroutines are the reader (carry), which alone polls and calls lost, the writer, the watcher of the TCP connection, and those that
// wait for the device: to stop the queue pair, and after Kill to tear it down.
type Conn struct {
	kind   *Kind
	path   path
	ctl    *net.TCPConn
	dialed bool
	heard  []byte // the part of the acceptor's greeting that has arrived. Owner: the reader of the handshake, then carry

	// state only increases. It is checked before each call of the link.
	state atomic.Uint32
	kick  chan struct{} // capacity 1: there is one token, so there is one kick
	stop  chan struct{} // closed when state becomes over

	link    rail.Link   // set once by Run, before state is running
	placer  rail.Placer // the link, if it implements this
	direct  rail.Direct // likewise
	lost    func(error)
	session sessionDone

	domain     *domain   // set by carry during setup
	bindsFrom  time.Time // likewise; subregions are copied until then
	splitsKeys bool      // likewise; see splittingLink
	in         inbound   // Owner: carry
	out        outbound
	exposures  exposures
	peerReads  atomic.Bool // the peer accepts offers; set before out.wired

	postsMayWait  atomic.Bool // see quirks.pollBlocksPosts
	noCompletions atomic.Bool // the device has reported that the queue pair cannot complete its requests
	bindFailure   sync.Once

	// reading is held by carry while it may call the link. It is not held while polling, which may wait for the firmware.
	reading sync.Mutex
	// writing is held while a goroutine fills and posts. It guards plan and copied.
	writing sync.Mutex
	plan    rma.Gather
	copied  []copiedAnswer

	mu     sync.Mutex
	killed bool
	cause  error         // the first failure that another goroutine has found, for carry to report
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

// carry wraps a new TCP connection.
func (k *Kind) carry(ctl *net.TCPConn, p path, dialed bool) rail.Conn {
	c := &Conn{kind: k, path: p, ctl: ctl, dialed: dialed, kick: make(chan struct{}, 1), stop: make(chan struct{}),
		caused: make(chan struct{}), fenced: make(chan struct{}), gone: make(chan struct{})}
	return c
}

// Read reads during the handshake. It does not read ahead.
func (c *Conn) Read(p []byte) (int, error) {
	if c.state.Load() == running {
		return 0, errRunning
	}
	if err := c.hearGreeting(); err != nil {
		return 0, err
	}
	return c.ctl.Read(p)
}

// hearGreeting reads and checks the acceptor's greeting.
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

// Write writes during the handshake.
func (c *Conn) Write(p []byte) (int, error) {
	if c.state.Load() == running {
		return 0, errRunning
	}
	return c.ctl.Write(p)
}

// SetDeadline bounds the handshake's reads and writes. Run clears it.
func (c *Conn) SetDeadline(t time.Time) error {
	if c.state.Load() == running {
		return errRunning
	}
	return c.ctl.SetDeadline(t)
}

// LocalAddr returns the local address of the TCP connection, "ip:port".
func (c *Conn) LocalAddr() string { return c.ctl.LocalAddr().String() }

// RemoteAddr returns the remote address of the TCP connection, "ip:port".
func (c *Conn) RemoteAddr() string { return c.ctl.RemoteAddr().String() }

// Run starts the goroutines that connect the queue pair and move data, unless the connection has been killed. Writes are buffered, up
// to the send credit, until the peer has called Run too.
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

// Kick passes the write token to the writer goroutine.
func (c *Conn) Kick() {
	select {
	case c.kick <- struct{}{}:
	default:
	}
}

// Unacked reports false, because an HCA shows no progress of a send before it completes.
func (c *Conn) Unacked() (int, bool) { return 0, false }

// finish prevents further calls of the link. Called with mu held.
func (c *Conn) finish() {
	if c.state.Swap(over) != over {
		close(c.stop)
	}
}

// fail records a failure for carry to report, which it does at once if now is set, and otherwise after it has applied what has arrived.
// It does not wait.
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
	_ = c.ctl.SetReadDeadline(time.Unix(1, 0)) // carry may be waiting for the peer's part of the setup
}

// result ends the connection, and returns the error for lost. That is nil if it was killed. A failure that another goroutine has found
// takes precedence over err, which is then only its effect.
func (c *Conn) result(err error) error {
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
