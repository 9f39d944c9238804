package shm

import (
	"errors"
	"sync/atomic"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// maxWrite bounds the bytes between one Fill and its Wrote, and so how long a cancel or a revoke waits for them.
const maxWrite = 2 * ringSize

var errNothingFilled = errors.New("shm: link returned an empty write")

// writer is the write half. Apart from kick and stalled, it belongs to the holder of the write token.
type writer struct {
	kick chan struct{} // capacity 1, as there is one token
	// stalled means that the token waits for space. Whoever clears it has the token.
	stalled atomic.Bool

	poll     poller
	plan     rma.Gather
	position uint64 // in this end's stream
	sleeps   uint64 // the peer's count when it was last woken
}

// Kick implements rail.Conn.
func (c *conn) Kick() {
	select {
	case c.out.kick <- struct{}{}:
	default:
	}
}

func (c *conn) writeLoop() {
	for {
		select {
		case <-c.stop:
			return
		case <-c.out.kick:
			c.write(true)
		}
	}
}

// WriteNow implements rail.Conn.
func (c *conn) WriteNow() { c.write(false) }

// write empties the link into the ring. Only the writer goroutine may poll for space, since any other caller has work of its own.
func (c *conn) write(mayPoll bool) {
	if !c.running.Load() || !c.enter() {
		return
	}
	defer c.inside.RUnlock()
	defer c.contain()
	for !c.ended.Load() {
		if mayPoll && c.space() == 0 {
			c.out.poll.await(func() bool { return c.space() >= step })
		}
		if c.space() == 0 && c.stall() || !c.link.Fill(&c.out.plan) {
			return
		}
		if err := c.writePlan(); err != nil {
			_ = c.fail(err)
		}
	}
}

// space returns how many bytes are free in the ring. An invalid counter ends the connection.
func (c *conn) space() int {
	var read uint64
	written := c.own.written.Load()
	for { // the caller may not have the token, and the two counters must be those of one moment
		if peer := c.peer.Load(); peer != nil {
			read = peer.read.Load()
		}
		before := written
		if written = c.own.written.Load(); written == before {
			break
		}
	}
	n, err := unread(written, read)
	if err != nil {
		_ = c.fail(err)
		return 0
	}
	return ringSize - n
}

// stall leaves the token for the reader to hand back when there is space. It reports false if space has appeared, and the token is still
// the caller's.
func (c *conn) stall() bool {
	c.out.stalled.Store(true)
	c.own.stalls.Add(1)
	return c.space() == 0 || !c.out.stalled.CompareAndSwap(true, false)
}

// resumeWriter is called by the reader, which receives all wake-ups.
func (c *conn) resumeWriter() {
	if c.out.stalled.Load() && c.space() > 0 && c.out.stalled.CompareAndSwap(true, false) {
		c.Kick()
	}
}

// writePlan writes as much of the plan as there is space for, and reports that to the link.
func (c *conn) writePlan() error {
	plan := &c.out.plan
	empty := plan.Size() == 0
	err := c.link.Wrote(plan, c.copyPlan())
	if plan.Reset(); err == nil && empty {
		return errNothingFilled
	}
	return err
}

// copyPlan copies the plan into the ring, and returns how many bytes it took. It stops before memory that faults.
func (c *conn) copyPlan() (n int) {
	out := &c.out
	out.plan.Acquire()
	defer out.plan.Release()
	defer c.publish()
	space := 0
	copied := mem.Try(func() {
		for _, b := range out.plan.Bufs {
			for len(b) > 0 {
				if space == 0 {
					c.publish()
					if space = min(c.space(), step, maxWrite-n); space == 0 {
						return
					}
				}
				size := copy(c.own.at(out.position, space), b)
				b, n, space, out.position = b[size:], n+size, space-size, out.position+uint64(size)
			}
		}
	})
	if !copied {
		out.plan.FindFaults(n, step)
	}
	return n
}

// publish shows the peer what has been copied, and wakes it if it sleeps.
func (c *conn) publish() {
	out := &c.out
	raceRelease()
	if c.own.written.Swap(out.position) == out.position {
		return
	}
	if peer := c.peer.Load(); peer != nil { // until its ring has arrived, the peer may be asleep for all we know
		sleeps := peer.sleeps.Load()
		if sleeps == out.sleeps {
			return
		}
		out.sleeps = sleeps
	}
	c.send(wakeUp, nil)
}
