package rmaport

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/rma"
)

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
	restarts int
	pending  int   // requests without a result
	results  []any // at most one for each request that the application has made
	relaying bool
	stopped  bool
}

func newRequester(t *Table, pid *actor.PID, process actor.Process) *requester {
	r := &requester{table: t, name: t.nameOf(pid), pid: pid, process: process}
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

// add makes a request the present incarnation's.
func (r *requester) add(req *request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	req.from, req.restarts = r, r.restarts
	r.pending++
}

// awaits reports whether the incarnation that made the request is still running.
func (r *requester) awaits(req *request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.stopped && r.restarts == req.restarts
}

// stop records that the process has ended. Its operations go on, and their results become dead letters.
func (r *requester) stop() {
	r.mu.Lock()
	r.stopped = true
	r.mu.Unlock()
	r.table.remove(r)
}

// restart records that an incarnation has failed. Its operations go on, and their results become rma.Orphaned. The mailbox survives a
// restart, so that also applies to the results that it already holds.
func (r *requester) restart() {
	r.mu.Lock()
	r.restarts++
	for i, result := range r.results {
		r.results[i] = orphan(result)
	}
	r.mu.Unlock()
	r.mailbox.Rewrite(orphan)
}

func (r *requester) removable() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopped || r.actor == nil && r.pending == 0 && !r.relaying
}

// finish delivers a request's result. It runs in the node's own goroutines, so it never waits for the requester.
func (r *requester) finish(req *request, err error) {
	var result any = &rma.Done{ID: req.id, Err: err}
	r.mu.Lock()
	r.pending--
	if req.restarts != r.restarts {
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
