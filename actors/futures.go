package actors

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/internal/protoactor"
	"railyard/rma"
)

// futurePrefix begins the ids that protoactor gives to futures, and to nothing else.
const futurePrefix = "future$"

func isFuture(id string) bool { return strings.HasPrefix(id, futurePrefix) }

// isOurFuture reports whether the PID, which may be nil, is a future of this node.
func (n *Node) isOurFuture(pid *actor.PID) bool {
	return pid != nil && isFuture(pid.Id) && n.isLocal(pid.Address)
}

// ownFuture is a process of this package that has a future's id. None of its methods blocks.
type ownFuture interface {
	actor.Process
	fail(err error)
}

// minSweep is the table size below which entries that have expired are not searched for.
const minSweep = 1024

// futures holds this node's calls, and its futures that wait for a peer's reply, so that they fail as soon as their session ends.
//
// Invariant: it holds at most twice as many entries as there are waiting futures, or minSweep.
type futures struct {
	node *Node
	// lastCall numbers the calls. It starts at a random value, so that a reply to an earlier incarnation of the node finds none.
	lastCall atomic.Uint64

	mu sync.Mutex
	// A future that has timed out stays until the next sweep.
	waiting map[string]*request
	sweepAt int
}

// request is the message whose reply a future waits for. Owner: futures.mu.
type request struct {
	receipt endpoint.Receipt
	call    *call // nil for a future
	// forwarded means that the peer has passed the request on, so the reply does not depend on that peer's session.
	forwarded bool
	// failing keeps a reply out while the future is being failed. Protoactor's futures are not safe against two results at once.
	failing bool
}

// waitsOn reports whether the reply has to come through the endpoint.
func (r *request) waitsOn(e *endpoint.Endpoint) bool {
	receipt := &r.receipt
	return receipt.Endpoint() == e && !r.forwarded
}

// expect returns the receipt for a future's request.
func (f *futures) expect(id string) *endpoint.Receipt {
	r := new(request)
	f.mu.Lock()
	defer f.mu.Unlock()
	if isCall(id) {
		before := f.waiting[id]
		if before == nil { // the call has ended
			return &r.receipt
		}
		r.call = before.call
	}
	f.waiting[id] = r
	if len(f.waiting) >= f.sweepAt {
		f.sweep()
	}
	return &r.receipt
}

// sweep drops the futures that have completed.
func (f *futures) sweep() {
	for id, r := range f.waiting {
		if r.call != nil {
			continue
		}
		if _, alive := f.node.system.ProcessRegistry.GetLocal(id); !alive {
			delete(f.waiting, id)
		}
	}
	f.sweepAt = max(minSweep, 2*len(f.waiting))
}

// answered removes a future whose reply has arrived, and reports whether the reply may be delivered.
func (f *futures) answered(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.waiting[id]; r != nil && r.failing {
		return false
	}
	delete(f.waiting, id)
	return true
}

// markForwarded records a peer's notice that it has forwarded the future's request.
func (f *futures) markForwarded(id string, by *endpoint.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.waiting[id]; r != nil && r.receipt.Endpoint() == by {
		r.forwarded = true
	}
}

// fail calls complete with the future, if that still waits and its request matches. It never blocks: a future that is piped to a
// mailbox is completed in a goroutine. It reports whether complete is called.
func (f *futures) fail(id string, match func(*request) bool, complete func(future actor.Process)) bool {
	future, alive := f.process(id)
	f.mu.Lock()
	r := f.waiting[id]
	waits := alive && r != nil && !r.failing && match(r)
	if waits {
		r.failing = true
	}
	f.mu.Unlock()
	if !waits {
		return false
	}
	finish := func() {
		complete(future)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.waiting, id)
	}
	if _, own := future.(ownFuture); own || protoactor.IsPlainFuture(future) {
		finish()
	} else {
		go finish()
	}
	return true
}

func anyRequest(*request) bool     { return true }
func notForwarded(r *request) bool { return !r.forwarded }

// failUnknown fails a future whose request may have run. The error is not actor.ErrDeadLetter, after which protoactor's cluster would
// send the request again.
func (f *futures) failUnknown(id string, match func(*request) bool, cause error) {
	f.fail(id, match, func(future actor.Process) {
		if own, ok := future.(ownFuture); ok {
			own.fail(rma.Unknown(cause))
		} else {
			protoactor.FailFuture(future, rma.Unknown(cause))
		}
	})
}

// failAll is failUnknown for every future.
func (f *futures) failAll(match func(*request) bool, cause error) {
	var ids []string
	f.mu.Lock()
	for id, r := range f.waiting {
		if match(r) {
			ids = append(ids, id)
		}
	}
	f.mu.Unlock()
	for _, id := range ids {
		f.failUnknown(id, match, cause)
	}
}

// down fails the futures that wait for the peer of an endpoint that has ended. Those whose requests never left have been failed as dead
// letters by now.
func (f *futures) down(e *endpoint.Endpoint, cause error) {
	f.failAll(func(r *request) bool { return r.waitsOn(e) }, fmt.Errorf("no reply from %s: %w", e.Address(), cause))
}

// close fails the futures that outlive every session of the node: those whose requests were forwarded.
func (f *futures) close() {
	f.failAll(func(r *request) bool { return r.forwarded }, fmt.Errorf("no reply to a forwarded request: %w", rma.ErrShutdown))
}

// context returns a context that ends with the future, so that its request waits for credit no longer than its timeout.
func (f *futures) context(parent context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	if future, alive := f.process(id); alive {
		protoactor.AfterFuture(future, cancel)
	} else {
		cancel()
	}
	return ctx, cancel
}

// reply takes the first message that it is sent. It stands in for a protoactor future where a context bounds the wait: such a future,
// ended from outside while its answer comes, is written by both.
type reply chan any

var _ ownFuture = reply(nil)

// SendUserMessage implements actor.Process.
func (r reply) SendUserMessage(_ *actor.PID, message any) {
	select {
	case r <- actor.UnwrapEnvelopeMessage(message):
	default:
	}
}

// SendSystemMessage implements actor.Process.
func (r reply) SendSystemMessage(pid *actor.PID, message any) { r.SendUserMessage(pid, message) }

// Stop implements actor.Process.
func (reply) Stop(*actor.PID) {}

func (r reply) fail(err error) { r.SendUserMessage(nil, err) }

// addFuture registers a process under a new future's id.
func (n *Node) addFuture(p ownFuture) *actor.PID {
	pid, _ := n.system.ProcessRegistry.Add(p, "future"+protoactor.NextID(n.system)) // ids are never repeated
	return pid
}

// await calls send with a PID to reply to, and waits for the reply until ctx ends.
func (n *Node) await(ctx context.Context, send func(self *actor.PID)) (any, error) {
	r := make(reply, 1)
	self := n.addFuture(r)
	defer n.system.ProcessRegistry.Remove(self)
	send(self)
	select {
	case m := <-r:
		switch m := m.(type) {
		case *actor.DeadLetterResponse:
			return nil, actor.ErrDeadLetter
		case error:
			return nil, m
		}
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ask sends a request to a local process, and waits for the reply until ctx ends.
func (n *Node) ask(ctx context.Context, pid *actor.PID, message any) (any, error) {
	return n.await(ctx, func(self *actor.PID) { n.system.Root.RequestWithCustomSender(pid, message, self) })
}
