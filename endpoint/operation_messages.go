package endpoint

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/internal/base/mem"
	"railyard/rma"
)

// Operations that actors request by message pass through the endpoint actor, and so do flushes, fences and cancels. The actor's mailbox
// keeps them in order.

// PID returns the process that accepts [rma.Put], [rma.Get], [rma.Cancel], [rma.Flush] and their vectored forms. It answers them even
// after the endpoint has ended. Its watchers get Terminated then.
func (e *Endpoint) PID() *actor.PID { return e.port.PID() }

// CancelOrphanedGets cancels the gets into some memory that were requested by message, and whose requester has stopped or restarted.
func (m *Manager) CancelOrphanedGets(into *mem.Tracked) { m.ports().CancelOrphanedGets(into) }

// startRequested starts an operation that was requested by message. It is an rmaport.StartFunc.
func (e *Endpoint) startRequested(c *rma.OpConfig, done func(error)) (cancel func()) {
	o, err := e.newOperation(c)
	if err == nil {
		o.done = done
		err = e.enqueue(o, c)
	}
	if err != nil {
		o.freeMemory()
		done(e.opError(c.Kind, err))
		return func() {}
	}
	return func() {
		if !e.submit(&cancelOp{o: o}) || o.Finished() {
			return
		}
		time.AfterFunc(e.m.cfg.CancelWait, func() { // without the peer's confirmation by then, the outcome is unknown
			if !o.Finished() {
				e.submit(&abandonOp{o: o})
			}
		})
	}
}

// enqueue queues an operation for the endpoint actor. From here on Shutdown waits for it, and its buffer counts as in use.
func (e *Endpoint) enqueue(o *operation, c *rma.OpConfig) error {
	if o.s == nil {
		o.s = new(session.Op)
	}
	o.describe(c)
	e.mu.Lock()
	if err := e.life.refusal(); err != nil {
		e.mu.Unlock()
		return err
	}
	e.submitted.Add(1)
	e.ops.queue(o.s)
	e.mu.Unlock()
	e.root.Send(e.pid, &startOp{o: o})
	return nil
}

// beginQueued passes an operation from the actor's mailbox to the session.
func (e *Endpoint) beginQueued(o *operation) {
	if _, err := e.begin(o, nil); err != nil {
		o.complete(err)
	}
}

// CancelOp implements rma.Canceler. An endpoint that has ended completes every operation by itself.
func (o *operation) CancelOp(ctx context.Context, op *rma.Op) error {
	if o.e.submit(&cancelOp{o: o}) {
		select {
		case <-op.Done():
		case <-ctx.Done():
			o.e.submit(&abandonOp{o: o})
		}
	}
	<-op.Done()
	return nil
}

// cancel asks the session to cancel an operation.
func (e *Endpoint) cancel(o *operation) { e.ifOpen(o, (*session.Session).Cancel) }

// abandon stops waiting for the peer to confirm a cancel.
func (e *Endpoint) abandon(o *operation) { e.ifOpen(o, (*session.Session).Abandon) }

// ifOpen calls a method of the session for an operation that still has its record. After a panic in the session nothing may complete
// early, because connections may still use the operation's memory.
func (e *Endpoint) ifOpen(o *operation, call func(*session.Session, time.Duration, *session.Op)) {
	e.locked(func(now time.Duration) {
		if !e.life.panicked() && o.s != nil {
			call(e.s, now, o.s)
		}
	})
}
