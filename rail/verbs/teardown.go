//go:build linux && amd64 && !noverbs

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

const (
	// stopPatience is how long the reader waits for the device to stop a queue pair before it reports the failure anyway.
	stopPatience = 100 * time.Millisecond
	// flushPatience is how long a stopped queue pair may take to flush its requests. After that, destroying it is the barrier.
	flushPatience = 100 * time.Millisecond
	// destroyTries bounds the attempts to destroy a queue pair that is known to have stopped.
	destroyTries = 50
	destroyPause = 20 * time.Millisecond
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
	fence := sync.OnceFunc(func() { close(c.fenced) })
	defer fence()
	if c.domain == nil {
		return
	}
	stopped := !c.out.wired.Load()
	if err := c.out.stop().wait(); err == nil && !stopped {
		stopped = true
		if c.out.flush(c.in.memory) {
			fence()
		}
	}
	c.exposures.close() // first, because on Soft-RoCE a window holds a reference to its queue pair
	err := c.out.destroy(stopped)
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

// stop starts, once, to move the queue pair to the error state, in which all requests complete. It does not wait.
func (o *outbound) stop() *stopCall {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stopping != nil || o.queue == nil {
		return o.stopping
	}
	call, queue := &stopCall{done: make(chan struct{})}, o.queue
	o.stopping = call
	go func() {
		defer close(call.done)
		// Without flushed completions nothing else would wake the reader.
		overdue := time.AfterFunc(stopPatience, o.interrupt)
		defer overdue.Stop()
		if call.err = queue.Fail(); call.err != nil {
			o.interrupt()
		}
	}()
	return call
}

// interrupt wakes the reader without a completion.
func (o *outbound) interrupt() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.queue != nil {
		o.queue.interrupt()
	}
}

// flush reports whether a stopped queue pair has completed all its requests. marker is memory for one more receive.
func (o *outbound) flush(marker *Memory) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queue.flush(marker, flushPatience)
}

// flush waits until a queue pair in the error state has completed every request, and reports whether it did. The HCA then accesses no
// memory for it; the kernel's ib_drain_qp is the same barrier. The extra receive shows that the responder has stopped too. No other
// goroutine may post or poll.
func (q *Queue) flush(marker *Memory, limit time.Duration) bool {
	if q.PostReceive(0, marker, 0, 1) != nil {
		return false
	}
	var done [batch]Completion
	for deadline := time.Now().Add(limit); ; {
		late := time.Now().After(deadline) // before the poll, so that a pause of this process is not blamed on the device
		n, err := q.Poll(done[:])
		sends, receives := q.Open()
		switch {
		case err != nil:
			return false
		case sends == 0 && receives == 0:
			return true
		case n > 0:
		case late:
			return false
		default:
			time.Sleep(50 * time.Microsecond)
		}
	}
}

// destroy destroys the queue pair. If the device refuses, it gives up only once the queue pair is known to have stopped, since the
// caller then lets data be resent.
func (o *outbound) destroy(stopped bool) error {
	o.mu.Lock()
	queue := o.queue
	o.queue = nil
	o.mu.Unlock()
	if queue == nil {
		return nil
	}
	err := queue.Destroy()
	// EIO means that the kernel has detached the device from this process, and destroyed its queue pairs.
	for try := 1; err != nil && !errors.Is(err, syscall.EIO) && (!stopped || try < destroyTries); try++ {
		time.Sleep(destroyPause * time.Duration(1+min(try/destroyTries, destroyTries)))
		stopped = stopped || queue.qp == 0 || queue.Fail() == nil
		err = queue.Destroy()
	}
	if queue.file != nil {
		_ = queue.file.Close() // a duplicate
	}
	return err
}

// release deregisters the slots.
func (o *outbound) release() {
	if o.memory != nil {
		_ = o.memory.Release() // on failure it stays pinned
	}
}
