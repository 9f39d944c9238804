package shm

import (
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"railyard/rail"
)

var errRunning = errors.New("shm: handshake I/O after Run")

// conn implements rail.Conn. Until Run it is a plain Unix socket.
type conn struct {
	socket *net.UnixConn
	raw    syscall.RawConn
	link   rail.Link

	// own is set before running, and peer when its descriptor has arrived.
	own  *ring
	peer atomic.Pointer[ring]
	in   reader
	out  writer

	running, ended atomic.Bool
	stop           chan struct{} // closed with ended
	// inside is read-locked by everything that uses the link or the rings. release takes it for good.
	inside   sync.RWMutex
	released chan struct{}

	mu     sync.Mutex
	killed bool
	cause  error // the first failure
}

var _ rail.KeptAlive = (*conn)(nil)

func newConn(socket *net.UnixConn) (rail.Conn, error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	c := &conn{socket: socket, raw: raw, stop: make(chan struct{}), released: make(chan struct{})}
	c.out.kick = make(chan struct{}, 1)
	return c, nil
}

// Acknowledged tells the failure detector that no network holds up the connection: what is written has arrived.
func (c *conn) Acknowledged() (total uint64, awaited, ok bool) { return 0, false, true }

// Unread reports whether the peer's ring holds bytes that have not been read. Those are late only because this process is.
func (c *conn) Unread() bool {
	if !c.enter() {
		return false
	}
	defer c.inside.RUnlock()
	peer := c.peer.Load()
	return peer != nil && peer.written.Load() != c.own.read.Load()
}

// Read implements rail.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if c.running.Load() {
		return 0, errRunning
	}
	return c.socket.Read(p)
}

// Write implements rail.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if c.running.Load() {
		return 0, errRunning
	}
	return c.socket.Write(p)
}

// SetDeadline implements rail.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	if c.running.Load() {
		return errRunning
	}
	return c.socket.SetDeadline(t)
}

// LocalAddr implements rail.Conn.
func (c *conn) LocalAddr() string { return addressOf(c.socket.LocalAddr()) }

// RemoteAddr implements rail.Conn.
func (c *conn) RemoteAddr() string { return addressOf(c.socket.RemoteAddr()) }

// Unacked implements rail.Conn. No kernel acknowledges anything here.
func (*conn) Unacked() (int, bool) { return 0, false }

// KeepAlive implements rail.KeptAlive. A Unix socket cannot fail silently, so it needs no probes.
func (*conn) KeepAlive(time.Duration) bool { return true }

// Run implements rail.Conn. The rings are created only now, so a caller that fails the handshake costs no memory.
func (c *conn) Run(link rail.Link, lost func(error)) {
	if !c.enter() {
		return
	}
	_ = c.socket.SetDeadline(time.Time{}) // if the socket is closed, the reader finds out
	c.link = link
	if err := c.sendRing(); err != nil {
		_ = c.fail(err) // the reader reports it
	}
	c.running.Store(true)
	go func() {
		defer c.inside.RUnlock()
		var writer sync.WaitGroup
		writer.Go(c.writeLoop)
		defer writer.Wait()
		if cause := c.fail(c.readLoop()); cause != nil {
			lost(cause)
		}
	}()
}

// enter reports whether the link and the rings may be used, until inside is unlocked. It never waits.
func (c *conn) enter() bool {
	if !c.inside.TryRLock() {
		return false
	}
	if c.ended.Load() {
		c.inside.RUnlock()
		return false
	}
	return true
}

func (c *conn) sendRing() error {
	own, fd, err := createRing()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	c.own = own
	// If this fails the peer has gone, and the reader reports that behind whatever the peer has sent.
	c.send([]byte{ringVersion}, unix.UnixRights(fd))
	return nil
}

// wakeUp is what wakes the peer. Its value does not matter.
var wakeUp = []byte{0}

// send writes to the socket without waiting. If that is full, the peer has wake-ups to read already.
func (c *conn) send(b, rights []byte) {
	_ = c.raw.Control(func(fd uintptr) { _ = unix.Sendmsg(int(fd), b, rights, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL) })
}

// fail ends the connection, and returns what lost is to be told: the first cause, or nil after Kill. Shutting the socket down wakes the
// readers of both ends.
func (c *conn) fail(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended.Swap(true) {
		c.cause = err
		close(c.stop)
		_ = c.raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) })
	}
	if c.killed {
		return nil
	}
	return c.cause
}

// contain is deferred. It turns a panic of the link into the end of the connection.
func (c *conn) contain() {
	if value := recover(); value != nil {
		_ = c.fail(&rail.PanicError{Value: value, Stack: debug.Stack()})
	}
}

// Kill implements rail.Conn. What is in the ring already may still be read by the peer.
func (c *conn) Kill() {
	c.mu.Lock()
	first := !c.killed
	c.killed = true
	c.mu.Unlock()
	_ = c.fail(fmt.Errorf("shm: %w", net.ErrClosed))
	if first {
		go c.release()
	}
}

// Close implements rail.Conn.
func (c *conn) Close() {
	c.Kill()
	<-c.released
}

func (c *conn) release() {
	defer close(c.released)
	_ = c.socket.Close()
	c.inside.Lock()
	c.own.unmap()
	c.peer.Load().unmap()
}
