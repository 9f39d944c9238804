//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// A connection ends in four steps, each of which includes those before it. Only the last two wait for the device, whose firmware may
// take a minute for one command.
//
//	Kill   no new call of the link begins
//	Halt   no call of the link is in progress
//	Fence  the HCA accesses no memory for this connection
//	Close  its windows, queue pair and buffers are freed, and its goroutines have ended
//
// Only two things prove a fence. Either the command that moves the queue pair to the error state has succeeded and the HCA has flushed a
// receive, or the driver has declared the whole device failed, and resets it. The result of ibv_destroy_qp proves nothing, because mlx5
// only logs the errors of its commands (destroy_qp_common in qp.c). Nor does EIO, which is also how it reports a firmware error.
// A queue pair that may still be running is therefore not destroyed, which would leave no way to stop it.

const (
	// stopPatience is how long the reader waits for the device to stop a queue pair before it reports the failure anyway.
	stopPatience = 100 * time.Millisecond
	// flushPatience is how long one attempt waits for a stopped queue pair to flush its requests.
	flushPatience = 100 * time.Millisecond
	// The pause between attempts to stop or destroy a queue pair. For the former it doubles.
	minRetryPause, maxRetryPause = 20 * time.Millisecond, time.Second
	// destroyTries bounds the attempts to destroy a stopped queue pair.
	destroyTries = 50
)

// Kill implements rail.Conn. It makes no control call, because its caller may be another rail's reader.
func (c *Conn) Kill() {
	c.mu.Lock()
	if c.killed {
		c.mu.Unlock()
		return
	}
	c.killed = true
	c.finish()
	c.mu.Unlock()
	c.cut()
	go c.tearDown()
}

// Halt kills the connection and waits until no call of the link is in progress. It does not wait for the device, so the HCA may still
// carry out requests that either end has posted.
func (c *Conn) Halt() {
	c.Kill()
	awaitUnlocked(&c.reading)
	awaitUnlocked(&c.writing)
}

// Fence halts the connection and waits until the HCA accesses no memory for it.
func (c *Conn) Fence() {
	c.Halt()
	if c.out.wired.Load() { // otherwise nothing was posted or exposed, however long the device takes to finish the setup
		<-c.fenced
	}
}

// Close implements rail.Conn. Registrations outlast it for a while if the link's session lives on.
func (c *Conn) Close() {
	c.Kill()
	<-c.gone
}

// awaitUnlocked waits for the current holder of a mutex. Later holders find the connection over.
func awaitUnlocked(mu *sync.Mutex) {
	mu.Lock()
	defer mu.Unlock()
}

// cut starts to stop the queue pair, and resets the TCP connection so that the peer does the same. It does not wait.
func (c *Conn) cut() {
	c.out.stop()
	c.out.interrupt()
	_ = c.ctl.SetLinger(0)
	_ = c.ctl.Close() // wakes its reader
}

// tearDown fences the connection and then frees its resources.
func (c *Conn) tearDown() {
	defer close(c.gone)
	c.works.Wait()
	awaitUnlocked(&c.writing)
	defer c.out.test.end()
	fence := sync.OnceFunc(func() { close(c.fenced) })
	defer fence()
	if c.domain == nil {
		return
	}
	if c.out.wired.Load() && c.awaitStop() {
		fence()
	}
	if !c.exposures.close() { // first, because on Soft-RoCE a window holds a reference to its queue pair
		c.domain.withdraw() // an open window must not meet a later queue pair with the same number
	}
	err := c.out.destroy()
	fence()
	if err != nil {
		c.domain.abort(err) // closing the device is the only way left to free it
	} else {
		c.domain.leave(c)
	}
	c.out.release()
	c.in.release()
	c.domain.releaseAfterLinger(c.session)
}

// awaitStop tries to stop the queue pair until that is proved, or the device has failed. It reports whether all requests have completed.
// If not, the fence is complete once the queue pair has been destroyed.
func (c *Conn) awaitStop() (flushed bool) {
	queue, pause := c.out.queue, minRetryPause
	for err := c.out.stop().wait(); ; err = queue.Fail() {
		if err == nil {
			if stopped, flushed := queue.flush(c.in.memory, flushPatience); stopped || c.noCompletions.Load() {
				return flushed
			}
		}
		if c.domain.card.quirks.software {
			return false
		}
		select {
		case <-c.domain.failed:
			return false
		case <-time.After(pause):
			pause = min(2*pause, maxRetryPause)
		}
	}
}

// stopQueuePair waits for one attempt to stop the queue pair. An error means that it may still be running.
func (c *Conn) stopQueuePair() error {
	if err := c.out.stop().wait(); err != nil && !isClosed(c.fenced) && !isClosed(c.domain.failed) {
		return err
	}
	return nil
}

// stopper stops a queue pair. It has a lock of its own, which no post holds, so that Kill never waits for the provider.
type stopper struct {
	begun chan struct{} // closed by the first call of stop; set with queue

	mu    sync.Mutex
	queue *Queue // nil before it is created, and once it is being destroyed
	call  *stopCall
}

// stopCall is the command that moves a queue pair to the error state.
type stopCall struct {
	done chan struct{}
	err  error
}

// wait waits for the device. An error means that the queue pair may still be running. A nil call stands for no queue pair.
func (s *stopCall) wait() error {
	if s == nil {
		return nil
	}
	<-s.done
	return s.err
}

// attach hands over a new queue pair, whose receives are about to be posted.
func (o *outbound) attach(queue *Queue) {
	o.stopper.mu.Lock()
	o.stopper.queue, o.stopper.begun = queue, make(chan struct{})
	o.stopper.mu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue, o.posted = queue, receives
}

// stop ends all posting, and starts to move the queue pair to the error state, unless that is in progress or has succeeded. It does not
// wait.
func (o *outbound) stop() *stopCall {
	s := &o.stopper
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.queue == nil, s.call != nil && (!isClosed(s.call.done) || s.call.err == nil):
		return s.call
	case s.call == nil:
		close(s.begun)
	}
	call, queue := &stopCall{done: make(chan struct{})}, s.queue
	s.call = call
	go func() {
		defer close(call.done)
		// Without flushed completions nothing else would wake the reader.
		overdue := time.AfterFunc(stopPatience, o.interrupt)
		defer overdue.Stop()
		awaitUnlocked(&o.mu) // a post that overlaps the command may have to wait for it
		if call.err = queue.Fail(); call.err != nil {
			o.interrupt()
		}
	}()
	return call
}

// interrupt wakes the reader without a completion.
func (o *outbound) interrupt() {
	o.stopper.mu.Lock()
	defer o.stopper.mu.Unlock()
	if o.stopper.queue != nil {
		o.stopper.queue.interrupt()
	}
}

// flush polls a queue pair that was moved to the error state. stopped reports that the HCA has confirmed that state by failing a receive,
// or has no way to. complete reports that it has also finished every send, write and read, and so accesses no application memory; the
// kernel's ib_drain_qp is the same barrier. marker is memory for a receive, in case none is posted. No other goroutine may post or poll.
func (q *Queue) flush(marker *Memory, limit time.Duration) (stopped, complete bool) {
	var done [batch]Completion
	for deadline := time.Now().Add(limit); ; {
		late := time.Now().After(deadline) // before the poll, so that a pause of this process is not blamed on the device
		n, err := q.Poll(done[:])
		sends, receives := q.Open()
		if err == nil && receives == 0 && !q.receiveFailed {
			err = q.PostReceive(0, marker, 0, 1)
		}
		switch {
		case err != nil:
			return true, false
		case q.receiveFailed && sends == 0:
			return true, true
		case n > 0:
		case late:
			return q.receiveFailed, false
		default:
			time.Sleep(50 * time.Microsecond)
		}
	}
}

// destroy destroys a queue pair that has stopped, or has never had access to application memory.
func (o *outbound) destroy() error {
	s := &o.stopper
	s.mu.Lock()
	queue, call := s.queue, s.call
	s.queue = nil
	s.mu.Unlock()
	if queue == nil {
		return nil
	}
	_ = call.wait() // it uses the queue pair
	err := queue.Destroy()
	for try := 1; err != nil && !errors.Is(err, syscall.EIO) && try < destroyTries; try++ { // EIO: the device is gone or has failed
		time.Sleep(minRetryPause)
		err = queue.Destroy()
	}
	if queue.file != nil {
		_ = queue.file.Close() // a duplicate
	}
	return err
}

// release deregisters the slots and the scratch buffer.
func (o *outbound) release() {
	for _, m := range []*Memory{o.memory, o.test.scratch} {
		if m != nil {
			_ = m.Release() // on failure it stays pinned
		}
	}
}
