package shm

import (
	"fmt"
	"io"

	"golang.org/x/sys/unix"

	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rma"
)

// reader is the state of the reader goroutine.
type reader struct {
	plan     rma.Scatter
	position uint64 // in the peer's stream
	stalls   uint64 // the peer's count when it was last woken
	wakeUps  [64]byte
	poll     poller
	run      int // bytes since it last polled or slept
}

// readLoop passes the peer's bytes to the link until the connection ends, and returns why.
func (c *conn) readLoop() error {
	defer c.contain()
	if c.ended.Load() {
		return nil
	}
	peer, closed := c.receiveRing()
	if peer == nil {
		return closed
	}
	c.peer.Store(peer)
	for announced := false; !c.ended.Load(); {
		c.resumeWriter()
		n, err := unread(peer.written.Load(), c.in.position)
		switch {
		case err != nil:
			return err
		case n > 0:
			announced = false
			if err := c.land(peer, n); err != nil {
				return err
			}
		case closed != nil: // only now, because a goodbye may have been in the ring
			return cause.New("connection closed by peer", closed)
		case c.in.run >= step: // in a bulk transfer more is on its way
			c.in.run = 0
			c.in.poll.await(func() bool { return peer.written.Load() != c.in.position })
		case !announced: // look once more afterwards: the peer may have written just before it could see this
			announced = true
			c.own.sleeps.Add(1)
		default:
			announced, c.in.run = false, 0
			_, closed = c.socket.Read(c.in.wakeUps[:])
		}
	}
	return nil
}

// land copies from the peer's ring, which holds n bytes, to wherever the link wants them. The link parses only its own copy, so a peer that
// changes the ring meanwhile can do no more than send other bytes.
func (c *conn) land(peer *ring, n int) error {
	in := &c.in
	raceAcquire()
	taken, err := rail.Land(c.link, &in.plan, peer.at(in.position, n))
	if in.plan = (rma.Scatter{}); err != nil {
		return err
	}
	in.position, in.run = in.position+uint64(taken), in.run+taken
	c.own.read.Store(in.position)
	// written is loaded again after stalls: the one wake-up for a stall must not come while the ring is full.
	if stalls := peer.stalls.Load(); stalls != in.stalls && peer.written.Load()-in.position <= ringSize/2 {
		in.stalls = stalls
		c.send(wakeUp, nil)
	}
	return nil
}

// receiveRing waits for the peer's ring, which is the first thing on the socket after the handshake.
func (c *conn) receiveRing() (*ring, error) {
	version, control := make([]byte, 1), make([]byte, unix.CmsgSpace(4))
	n, controlSize, _, _, err := c.socket.ReadMsgUnix(version, control)
	if err == nil && n == 0 {
		err = io.EOF
	}
	if err != nil {
		return nil, fmt.Errorf("waiting for the peer's ring: %w", cause.Brief(err))
	}
	var fds []int
	messages, _ := unix.ParseSocketControlMessage(control[:controlSize])
	for i := range messages {
		rights, _ := unix.ParseUnixRights(&messages[i])
		fds = append(fds, rights...)
	}
	defer func() {
		for _, fd := range fds {
			_ = unix.Close(fd)
		}
	}()
	if version[0] != ringVersion || len(fds) != 1 {
		return nil, fmt.Errorf("%w: it sent version %d with %d descriptors", errBadRing, version[0], len(fds))
	}
	return openRing(fds[0])
}
