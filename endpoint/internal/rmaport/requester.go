package rmaport

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/rma"
)

// key names a request among those of its requester.
type key struct {
	port *Port
	id   uint64
}

// request is one operation that has not completed. Owner: its requester's mu.
type request struct {
	key
	cancel   func() // nil until the operation has started
	canceled bool
	orphaned bool // the incarnation that made it has failed
}

// requester is a process that has requested operations. As an actor.Process it is the watcher of that process.
//
// Invariant: results is empty unless relaying is set, and then one goroutine is posting them in order.
type requester struct {
	table   *Table
	name    name
	pid     *actor.PID
	process actor.Process
	actor   *actor.ActorProcess // nil for a future, a router or any other process
	mailbox protoactor.Mailbox

	mu sync.Mutex
	// Owner of the rest: mu.
	pending  map[key]*request
	results  []any // at most one for each request that the application has made
	relaying bool
	stopped  bool
}

func newRequester(t *Table, pid *actor.PID, process actor.Process) *requester {
	r := &requester{table: t, name: t.nameOf(pid), pid: pid, process: process, pending: make(map[key]*request)}
	if r.actor, _ = process.(*actor.ActorProcess); r.actor != nil {
		r.mailbox = protoactor.MailboxOf(r.actor)
	}
	return r
}

// follow arranges for stop to be called when the process ends.
func (r *requester) follow() {
	if r.actor == nil {
		protoactor.AfterFuture(r.process, r.stop)
		return
	}
	system := r.table.system
	watcher := protoactor.BoundPID(system, r.table.prefix+"requester"+protoactor.NextID(system), r)
	r.actor.SendSystemMessage(r.pid, &actor.Watch{Watcher: watcher})
}

// SendSystemMessage implements actor.Process. The only message is the watched actor's Terminated.
func (r *requester) SendSystemMessage(*actor.PID, any) { r.stop() }

// SendUserMessage implements actor.Process. Nothing else has the watcher's PID.
func (r *requester) SendUserMessage(*actor.PID, any) {}

// Stop implements actor.Process.
func (r *requester) Stop(*actor.PID) {}

func (r *requester) add(req *request) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[req.key] != nil {
		return rma.ErrDuplicateID
	}
	r.pending[req.key], req.canceled = req, r.stopped
	return nil
}

// started records how to cancel a request, and does so if that was asked for while it was starting.
func (r *requester) started(req *request, cancel func()) {
	r.mu.Lock()
	req.cancel = cancel
	canceled := req.canceled
	r.mu.Unlock()
	if canceled {
		cancel()
	}
}

// markCanceled appends the request's cancel function, if it is due, to a list that the caller runs after unlocking.
func (req *request) markCanceled(due []func()) []func() {
	if !req.canceled && req.cancel != nil {
		due = append(due, req.cancel)
	}
	req.canceled = true
	return due
}

func run(due []func()) {
	for _, cancel := range due {
		cancel()
	}
}

func (r *requester) cancel(k key) {
	var due []func()
	r.mu.Lock()
	if req := r.pending[k]; req != nil {
		due = req.markCanceled(due)
	}
	r.mu.Unlock()
	run(due)
}

// stop cancels the operations of a process that has ended.
func (r *requester) stop() {
	var due []func()
	r.mu.Lock()
	r.stopped = true
	for _, req := range r.pending {
		due = req.markCanceled(due)
	}
	r.mu.Unlock()
	r.table.remove(r)
	run(due)
}

// restart cancels the operations of an incarnation that has failed, and frees their IDs. The mailbox survives a restart, so the results
// that it already holds are orphaned too.
func (r *requester) restart() {
	var due []func()
	r.mu.Lock()
	for _, req := range r.pending {
		req.orphaned = true
		due = req.markCanceled(due)
	}
	clear(r.pending)
	for i, result := range r.results {
		r.results[i] = orphan(result)
	}
	r.mu.Unlock()
	r.mailbox.Rewrite(orphan)
	run(due)
}

func (r *requester) removable() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopped || r.actor == nil && len(r.pending) == 0 && !r.relaying
}

// finish delivers a request's result. It runs in the node's own goroutines, so it never waits for the requester.
func (r *requester) finish(req *request, err error) {
	var result any = &rma.Done{ID: req.id, Err: err}
	r.mu.Lock()
	if r.pending[req.key] == req {
		delete(r.pending, req.key)
	}
	if req.orphaned {
		result = orphan(result)
	}
	stopped, future := r.stopped, r.actor == nil && protoactor.IsPlainFuture(r.process)
	switch {
	case stopped || future:
	case r.mailbox.Prompt && r.mailbox.Detached:
		r.actor.SendUserMessage(r.pid, result) // under the lock, so that restart finds the result either here or in the mailbox
	default:
		r.results = append(r.results, result)
		if !r.relaying {
			r.relaying = true
			go r.relay()
		}
	}
	r.mu.Unlock()
	if stopped || future {
		r.post(result, stopped)
	}
}

func (r *requester) post(result any, stopped bool) {
	if stopped {
		r.table.system.DeadLetter.SendUserMessage(r.pid, result)
	} else {
		r.process.SendUserMessage(r.pid, result)
	}
}

// A full mailbox has no signal for free space, so the relay checks it at growing intervals. Posting to it would spin.
const (
	firstPause = 20 * time.Microsecond
	lastPause  = 10 * time.Millisecond
)

// relay posts the queued results to a process that may block its sender. It returns when none is left or, after turning them into dead
// letters, when the process has stopped.
func (r *requester) relay() {
	defer r.table.remove(r)
	for pause := firstPause; ; {
		r.mu.Lock()
		stopped := r.stopped
		if r.relaying = len(r.results) > 0; !r.relaying {
			r.results = nil
			r.mu.Unlock()
			return
		}
		if !stopped && r.mailbox.Full() {
			r.mu.Unlock()
			time.Sleep(pause)
			pause = min(2*pause, lastPause)
			continue
		}
		result := r.results[0]
		r.results[0], r.results, pause = nil, r.results[1:], firstPause
		r.mu.Unlock()
		r.postSafely(result, stopped)
	}
}

// postSafely contains a panic in a custom mailbox, which costs that one result.
func (r *requester) postSafely(result any, stopped bool) {
	defer func() {
		if value := recover(); value != nil {
			r.table.log.Sugar().Errorw("panic in a mailbox while posting an operation's result", "actor", r.pid.Id, "panic", value)
		}
	}()
	r.post(result, stopped)
}
