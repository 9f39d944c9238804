package endpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/wire"
)

// operation is one put, get or flush: the application's handle, and the way from there to the session's record of it.
type operation struct {
	rma.Op
	e *Endpoint
	// s is the session's record: from take on, until the operation has completed and the record may be another's. What needs a
	// notification, or goes through the actor, has it earlier. Owner: Endpoint.mu, from take on.
	s *session.Op
	// done takes the result of an operation that was requested by message. It is nil for any other.
	done   func(error)
	waiter atomic.Pointer[waiter]
}

var opNames = map[rma.OpKind]string{rma.PutOp: "put", rma.GetOp: "get", rma.FlushOp: "flush"}

// complete tells whoever waits. Only the first call for an operation does.
func (o *operation) complete(e *Endpoint, err error) {
	if err != nil {
		err = o.failure(err)
	}
	first := o.Complete(err)
	o.wake()
	if first && o.done != nil {
		o.done(err)
	}
}

// failure is err as an error of this operation. It stands apart because what errors.As fills is allocated: not for those that go well.
func (o *operation) failure(err error) error {
	var typed *rma.OpError
	if errors.As(err, &typed) {
		return err
	}
	failed := &rma.OpError{Op: opNames[o.Kind()], Err: err}
	if o.s != nil { // the record of what fails is never another's; it has no number yet where it was not begun
		failed.ID = o.s.ID
	}
	return failed
}

// init makes o the owner of its handle.
func (o *operation) init(e *Endpoint, c *rma.OpConfig) {
	o.e, c.Canceler = e, o
	o.Init(c)
}

// handlesEach is how many operations share one piece of memory, which they keep together: to allocate each by itself took an eighth of the
// time of a small put.
const handlesEach = 8

// handle gives an operation for which nothing is to be prepared. Called with the lock held.
func (e *Endpoint) handle(c *rma.OpConfig) *operation {
	if len(e.ops.handles) == 0 {
		e.ops.handles = make([]operation, handlesEach)
	}
	o := &e.ops.handles[0]
	e.ops.handles = e.ops.handles[1:]
	o.init(e, c)
	return o
}

// newOperation prepares an operation for the session. An error says what is wrong with the request itself.
func (e *Endpoint) newOperation(c *rma.OpConfig) (*operation, error) {
	o := new(operation)
	o.init(e, c)
	if c.Pieces != nil {
		var err error
		if c.Pieces, err = rma.SortPieces(c.Kind, c.Key, c.Pieces); err != nil {
			return o, err
		}
	}
	opts := &c.Options
	if opts.NotifyPID == nil || c.Kind != rma.PutOp {
		return o, nil
	}
	m, err := e.m.cfg.Host.Marshal(opts.NotifyPID, opts.NotifyMessage)
	if err != nil {
		return o, fmt.Errorf("notification: %w", err)
	}
	if len(m.Payload)+len(m.Headers) > wire.MaxInline {
		return o, fmt.Errorf("notification of %d bytes exceeds the limit of %d: %w", len(m.Payload), wire.MaxInline, rma.ErrTooLarge)
	}
	for _, name := range []*Ref{m.Target, m.Sender, m.Type} {
		if name != nil && len(name.S) > wire.MaxName {
			return o, fmt.Errorf("name of %d bytes in a notification exceeds the limit of %d: %w",
				len(name.S), wire.MaxName, rma.ErrTooLarge)
		}
	}
	n := &session.Message{Target: session.Inline(m.Target.S), Type: &session.Name{S: m.Type.S}, Headers: m.Headers, Payload: m.Payload}
	n.Gate = e.gateFor(opts.NotifyPID.GetAddress(), m)
	if m.Sender != nil {
		n.Sender = &session.Name{S: m.Sender.S}
	}
	o.s = &session.Op{Notify: n}
	return o, nil
}

// opKinds are the session's words for the kinds of operations.
var opKinds = [...]session.OpKind{rma.PutOp: session.Put, rma.GetOp: session.Get, rma.FlushOp: session.Flush}

// describe fills the operation's record for the session.
func (o *operation) describe(c *rma.OpConfig) {
	r := o.s
	r.User = o
	r.Kind, r.Region, r.Token, r.Offset, r.Data = opKinds[c.Kind], c.Key.Region(), c.Key.Token(), c.Offset, c.Data
	r.Fence, r.Unhurried = c.Options.Fence, c.Options.Unhurried
	if c.Pieces != nil {
		r.SetPieces(c.Pieces)
	}
}

// maxFreeOps bounds the records that are kept for the next operations.
const maxFreeOps = 1024

// spareRecord gives an empty record. Called with the lock held.
func (o *operationTable) spareRecord() *session.Op {
	k := len(o.freeOps) - 1
	if k < 0 {
		return new(session.Op)
	}
	r := o.freeOps[k]
	o.freeOps = o.freeOps[:k]
	return r
}

// endAtOnce completes an operation that has gone well and for which nobody is to be woken, as most small ones, while its record is at hand.
// False: it is to be done without the lock, which is held here.
func (e *Endpoint) endAtOnce(f *session.Effect) bool {
	o := f.Op.User.(*operation)
	if f.Err != nil || o.done != nil || o.waiter.Load() != nil || o.Awaited() {
		return false
	}
	o.Complete(nil)
	o.wake() // its caller may have begun to wait just now
	e.reuse(f.Op)
	return true
}

// reuse takes the record back from an operation that has completed, where that went well and nothing else refers to it, and keeps some for
// the next. Called with the lock held.
func (e *Endpoint) reuse(r *session.Op) {
	if !r.Unused() || e.m.cfg.TransportProps != nil { // middleware may keep a message, and with it the record
		return
	}
	r.User.(*operation).s = nil
	if len(e.ops.freeOps) < maxFreeOps {
		*r = session.Op{}
		e.ops.freeOps = append(e.ops.freeOps, r)
	}
}

// start makes an operation and begins it. One that others are ordered by goes through the endpoint's actor: behind what actors
// have asked for by message before.
func (e *Endpoint) start(c *rma.OpConfig, opts ...rma.Option) *operation {
	if len(opts) > 0 { // most have none, and to copy what is empty costs small ones some percent
		c.Options = rma.Apply(opts)
	}
	var o *operation // nil: nothing has to be prepared
	var err error
	ordered := c.Kind == rma.FlushOp || c.Options.Fence
	if ordered || c.Pieces != nil || c.Options.NotifyPID != nil {
		o, err = e.newOperation(c)
	}
	switch {
	case err != nil:
	case ordered:
		err = e.hand(o, c)
	default:
		o, err = e.begin(o, c)
	}
	if err != nil {
		o.Complete(&rma.OpError{Op: opNames[c.Kind], Err: err})
	}
	return o
}

// begin hands an operation to the session, in the goroutine of whoever asks for it: a mailbox would cost more than a small one
// does itself. o is nil where it needs no preparation, c where it has been described: it went through the actor. An error says that
// nothing is taken any more.
func (e *Endpoint) begin(o *operation, c *rma.OpConfig) (*operation, error) {
	taken, idle, err := e.take(o, c)
	e.probe(idle)
	return taken, err
}

// take gives the rails that have been idle.
func (e *Endpoint) take(made *operation, c *rma.OpConfig) (o *operation, idle []*actor.PID, err error) {
	e.mu.Lock()
	defer e.release()
	if o = made; o == nil {
		o = e.handle(c)
	}
	if c == nil {
		i := slices.Index(e.ops.handed, o.s) // nearly always the first
		e.ops.handed[i], e.ops.handed[0] = e.ops.handed[0], nil
		e.ops.handed = e.ops.handed[1:]
	} else {
		if err := e.life.refusal(); err != nil {
			return o, nil, err
		}
		if o.s == nil {
			o.s = e.ops.spareRecord()
		}
		o.describe(c)
	}
	e.ops.open.add(o.s) // before the session is asked for anything: it may have a bug
	now := e.moment()
	idle = e.working(now)
	e.s.Start(now, o.s)
	return o, idle, nil
}

// StartPut begins to write data at offset, in bytes, of the region of key at the peer. Data belongs to the endpoint until
// the operation has completed.
func (e *Endpoint) StartPut(key rma.Key, offset uint64, data []byte, opts ...rma.Option) *rma.Op {
	return &e.start(&rma.OpConfig{Kind: rma.PutOp, Key: key, Offset: offset, Data: data}, opts...).Op
}

// StartGet starts reading into dst from offset in the region of key. Do not use dst until the operation has completed.
func (e *Endpoint) StartGet(key rma.Key, offset uint64, dst []byte, opts ...rma.Option) *rma.Op {
	return &e.start(&rma.OpConfig{Kind: rma.GetOp, Key: key, Offset: offset, Data: dst}, opts...).Op
}

// Put writes data at offset in the region of key, and waits until every byte is visible at the peer. When it returns, data may be
// reused.
//
// If ctx ends first, the put is canceled, and the error wraps the context's error and [rma.ErrCanceled]. If the peer does not
// confirm that within Config.CancelWait, it wraps [rma.ErrOutcomeUnknown] instead, and the put may still land. If the cancel came
// too late, Put returns nil.
func (e *Endpoint) Put(ctx context.Context, key rma.Key, offset uint64, data []byte, opts ...rma.Option) error {
	return e.run(ctx, &rma.OpConfig{Kind: rma.PutOp, Key: key, Offset: offset, Data: data}, opts...)
}

// Get reads into dst from offset in the region of key, and waits for completion. If ctx ends first, the get is canceled. Nothing
// is written to dst after Get returns.
func (e *Endpoint) Get(ctx context.Context, key rma.Key, offset uint64, dst []byte, opts ...rma.Option) error {
	return e.run(ctx, &rma.OpConfig{Kind: rma.GetOp, Key: key, Offset: offset, Data: dst}, opts...)
}

// Flush waits until all earlier operations have completed, successfully or not, and all earlier messages have been delivered or
// reported as undelivered.
func (e *Endpoint) Flush(ctx context.Context) error {
	return e.run(ctx, &rma.OpConfig{Kind: rma.FlushOp})
}

// run starts an operation and waits for it. If ctx ends first, it cancels the operation.
func (e *Endpoint) run(ctx context.Context, c *rma.OpConfig, opts ...rma.Option) error {
	if err := ctx.Err(); err != nil { // once sent, it could only be canceled with the peer's help
		return fmt.Errorf("%w: %w", &rma.OpError{Op: c.Kind.String(), Err: rma.ErrCanceled}, err)
	}
	op := e.start(c, opts...)
	if op.await(ctx.Done()); op.Finished() {
		return op.Err()
	}
	// The context that bounds the cancel cannot be the one that has ended.
	wait, done := context.WithTimeout(context.WithoutCancel(ctx), e.m.cfg.CancelWait)
	defer done()
	err := op.Cancel(wait)
	if op.Err() == nil {
		return err
	}
	return fmt.Errorf("%w: %w", op.Err(), ctx.Err())
}
