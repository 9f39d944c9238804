//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"railyard/rail"
	"railyard/rma"
)

// The reader's timeouts.
const (
	idleLook  = time.Second            // how often an idle reader checks whether the connection has ended
	drainTime = 2 * time.Second        // for posted requests to complete, once the queue pair is in the error state
	whyTime   = 100 * time.Millisecond // for the event that explains a flush
)

// inbound is the reader's state.
//
// Owner: carry, and after it tearDown.
type inbound struct {
	buf    []byte // the receives' memory
	memory *Memory
	plan   rma.Scatter
	done   [batch]Completion
	failed error // the first error completion, or error of a post
	placed int   // places of this batch that are complete

	waits       []arrival // received and not yet processed, oldest first
	most        int       // the limit on reads in flight; 0: the peer sends no offers
	reads, read int       // posted and completed in total
	direct      directRead
}

func (in *inbound) release() {
	if in.memory != nil {
		_ = in.memory.Release() // on failure it stays pinned
	}
}

// run is the goroutine that reads and polls.
func (c *Conn) run() {
	defer c.works.Done()
	err := c.result(c.carry())
	if err == nil {
		return
	}
	c.lost(err) // first, so that the peer's reaction to the cut cannot be taken for the cause
	c.cut()
}

// carry connects the queue pair, and processes completions until the connection ends. It returns nil if another goroutine has ended it.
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
	c.peerReads.Store(peerReads)
	if err := c.beginPosting(); err != nil || c.state.Load() != running {
		return err
	}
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

func (c *Conn) beginPosting() error {
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.state.Load() != running { // Fence may have returned already, so nothing must be posted
		return nil
	}
	return c.out.ready()
}

// drain applies what had arrived before the queue pair failed. It waits until every posted request has completed (rule 20).
func (c *Conn) drain() error {
	var why <-chan time.Time
	if s := (*StatusError)(nil); errors.As(c.in.failed, &s) && s.Status == Flushed {
		why = time.After(whyTime)
		c.out.stop() // it is flushing already
	} else {
		c.failPost(c.in.failed)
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
	if why != nil { // the kernel or the HCA has stopped the queue pair, and reports the cause a moment later
		select {
		case <-c.caused:
		case <-c.stop:
		case <-why:
		}
	}
	return c.in.failed
}

// completed processes a batch of completions. An error ends the connection at once.
func (c *Conn) completed(batch []Completion) error {
	c.reading.Lock()
	defer c.reading.Unlock()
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

// ended reports whether a request has failed. Later failures are only its consequences.
func (in *inbound) ended() bool { return in.failed != nil }

// tellPlaced reports completed places to the link.
func (c *Conn) tellPlaced() error {
	k := c.in.placed
	c.in.placed = 0
	if k == 0 || c.placer == nil || c.state.Load() != running {
		return nil
	}
	return c.placer.Placed(k)
}

// sent processes the completion of the oldest request.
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
	if s := (*StatusError)(nil); f.window != nil && errors.As(failed, &s) && s.Status == bindFailed {
		failed = fmt.Errorf("%w: %w", errBind, failed)
	}
	c.in.note(failed)
	if !f.part || c.placer == nil || c.state.Load() != running {
		return nil
	}
	k := c.in.placed
	c.in.placed = 0
	return c.placer.PlaceFailed(k, failed)
}

// received processes one of the peer's sends.
func (c *Conn) received(slot, n int) error {
	a, err := c.in.arrived(slot, n)
	if err != nil {
		return err
	}
	c.in.waits = append(c.in.waits, a)
	return c.advance()
}
