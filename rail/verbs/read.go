//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"os"
	"runtime/debug"
	"time"

	"railyard/rail"
	"railyard/rma"
)

// Bounds of the pump's patience.
const (
	idleLook  = time.Second     // how often an idle pump looks whether it is over
	drainTime = 2 * time.Second // for what was posted to complete, once the queue pair is in the error state
	whyTime   = 100 * time.Millisecond
)

// inbound is the read half.
//
// Owner: carry, and after it tearDown.
type inbound struct {
	buf    []byte // the receives' memory
	memory *Memory
	plan   rma.Scatter
	done   [batch]Completion
	failed error // the first error completion, or what the link said
	placed int   // places of this batch that are complete

	waits       []arrival // what came and is not worked off, oldest first
	most        int       // reads under way at once; 0: the peer offers nothing
	reads, read int       // posted in all, and complete
	direct      directRead
}

func (in *inbound) release() {
	if in.memory != nil {
		_ = in.memory.Release() // the queue pair is destroyed: nobody uses it
	}
}

// run is the goroutine that reads and polls.
func (c *Conn) run() {
	defer c.works.Done()
	err := c.verdict(c.carry())
	if err == nil {
		return
	}
	c.cut()
	c.lost(err)
}

// carry wires up and pumps until the connection ends. nil: it was told to.
func (c *Conn) carry() (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &rail.PanicError{Value: v, Stack: debug.Stack()}
		}
	}()
	peerReads, err := c.wireUp()
	if err != nil {
		return err
	}
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.state.Load() != running { // Fence may have returned already, so nothing must be posted
		return nil
	}
	if err := c.out.ready(); err != nil {
		return err
	}
	c.peerReads.Store(peerReads)
	c.works.Add(1)
	go c.watch()
	for c.state.Load() == running {
		n, err := c.out.queue.Wait(c.in.done[:], idleLook)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			select {
			case <-c.caused: // and the device has flushed nothing
				return nil
			default:
				continue
			}
		}
		if err != nil {
			return err
		}
		if err := c.completed(c.in.done[:n]); err != nil {
			return err
		}
		if c.in.ended() {
			return c.drain()
		}
	}
	return nil
}

// drain applies what had arrived before the queue pair failed: it waits until everything posted is accounted for (rule 20).
func (c *Conn) drain() error {
	var why <-chan time.Time
	if s := (*StatusError)(nil); errors.As(c.in.failed, &s) && s.Status == Flushed {
		why = time.After(whyTime)
		c.out.stop() // it is flushing already
	} else {
		c.fail(false, c.in.failed)
	}
	for limit := time.Now().Add(drainTime); c.state.Load() == running && !c.out.idle() && time.Now().Before(limit); {
		n, err := c.out.queue.Wait(c.in.done[:], time.Until(limit))
		if err != nil {
			break
		}
		if err := c.completed(c.in.done[:n]); err != nil {
			break
		}
	}
	if why != nil { // the system or the card ended the queue pair, and tells the cause a moment later
		select {
		case <-c.caused:
		case <-c.stop:
		case <-why:
		}
	}
	return c.in.failed
}

// completed takes a batch of completions. An error ends the connection at once.
func (c *Conn) completed(batch []Completion) error {
	in := &c.in
	in.placed = 0
	for i := range batch {
		d := &batch[i]
		switch {
		case d.Received && d.Err == nil:
			if err := c.received(int(d.ID), d.Length); err != nil {
				return err
			}
		case d.Received:
			in.note(d.Err)
		default:
			if err := c.sent(d.Err); err != nil {
				return err
			}
		}
	}
	if err := c.tellPlaced(); err != nil {
		return err
	}
	kick, err := c.out.settle()
	if kick {
		c.Kick()
	}
	if err != nil {
		in.note(err)
	}
	return nil
}

func (in *inbound) note(err error) {
	if in.failed == nil {
		in.failed = err
	}
}

// ended tells whether something has failed already: what fails after it, failed of it.
func (in *inbound) ended() bool { return in.failed != nil }

// tellPlaced tells the link of places that are complete.
func (c *Conn) tellPlaced() error {
	k := c.in.placed
	c.in.placed = 0
	if k == 0 || c.placer == nil || c.state.Load() != running {
		return nil
	}
	return c.placer.Placed(k)
}

// sent takes the completion of the oldest request.
func (c *Conn) sent(failed error) error {
	f, err := c.out.landed()
	if err != nil {
		return err
	}
	if failed == nil {
		if f.ends {
			c.in.placed++
		}
		if f.read > 0 && f.slot == noSlot {
			return c.readDirectDone()
		}
		if f.read > 0 {
			return c.fetched(f)
		}
		return nil
	}
	if c.in.ended() {
		return nil
	}
	c.in.note(failed)
	if s := (*StatusError)(nil); f.binds != nil && !f.binds.Revoked() && errors.As(failed, &s) && s.Status == bindFailed {
		c.kind.counters.failures.Add(1)
		c.domain.stopSharing()
	}
	if !f.part || c.placer == nil || c.state.Load() != running {
		return nil
	}
	k := c.in.placed
	c.in.placed = 0
	return c.placer.PlaceFailed(k, failed)
}

// received takes a send of the peer's that a receive has taken.
func (c *Conn) received(slot, n int) error {
	a, err := c.in.arrived(slot, n)
	if err != nil {
		return err
	}
	c.in.waits = append(c.in.waits, a)
	return c.advance()
}
