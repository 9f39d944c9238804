package rmaport

import (
	"fmt"
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/protoactor"
	"railyard/rma"
)

// Table holds the processes that have requested operations from any endpoint of a node.
//
// An actor's entry is removed when it stops, a future's when it completes, and any other's when it has nothing pending.
type Table struct {
	system *actor.ActorSystem
	log    *zap.Logger
	prefix string // of the ids of the node's ports

	mu         sync.Mutex
	requesters map[name]*requester
}

// name identifies a PID. The address is empty for a local one, which may have been made before the node had its address.
type name struct{ address, id string }

// NewTable returns the table for the endpoints whose actors are children of parent. It follows the system's events for as long as the
// system lives, since requests are answered after the node has shut down too.
func NewTable(system *actor.ActorSystem, parent *actor.PID, log *zap.Logger) *Table {
	t := &Table{system: system, log: log, prefix: parent.Id + "/", requesters: make(map[name]*requester)}
	system.EventStream.Subscribe(t.handleEvent)
	return t
}

func (t *Table) handleEvent(event any) {
	switch e := event.(type) {
	case *actor.SupervisorEvent: // published while the failed actor's mailbox is suspended, before the restart
		if r := t.find(e.Child); r != nil && e.Directive == actor.RestartDirective {
			r.restart()
		}
	case *actor.DeadLetterEvent: // a copy of a closed port's PID no longer leads to the port
		if e.Sender == nil || !strings.HasPrefix(e.PID.GetId(), t.prefix) || !strings.HasSuffix(e.PID.GetId(), idSuffix) {
			return
		}
		if id, c, ok := operationOf(e.Message); ok {
			t.refuse(e.Sender, id, c.Kind, rma.ErrEndpointDown)
		}
	}
}

func (t *Table) nameOf(pid *actor.PID) name {
	if pid.Address == t.system.ProcessRegistry.Address || pid.Address == protoactor.NoHost {
		return name{id: pid.Id}
	}
	return name{pid.Address, pid.Id}
}

func (t *Table) find(pid *actor.PID) *requester {
	if pid == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.requesters[t.nameOf(pid)]
}

// admit records a request, and returns its requester. With an error the request must not be started.
func (t *Table) admit(sender *actor.PID, req *request) (*requester, error) {
	process, alive := t.system.ProcessRegistry.Get(sender)
	if !alive {
		r := newRequester(t, sender, process)
		r.stopped = true
		return r, fmt.Errorf("the sender has stopped: %w", rma.ErrCanceled)
	}
	t.mu.Lock()
	r := t.requesters[t.nameOf(sender)]
	mailbox, _ := process.(*actor.ActorProcess)
	isNew := r == nil || r.actor != mailbox // an actor's name is free before its watchers learn that it has stopped
	if isNew {
		r = newRequester(t, sender, process)
		t.requesters[r.name] = r
	}
	err := r.add(req)
	t.mu.Unlock()
	if isNew {
		r.follow()
	}
	return r, err
}

func (t *Table) begin(sender *actor.PID, k key, c *rma.OpConfig, start StartFunc) {
	req := &request{key: k}
	r, err := t.admit(sender, req)
	if err != nil {
		r.finish(req, &rma.OpError{Op: c.Kind.String(), Err: err})
		return
	}
	r.started(req, start(c, func(err error) { r.finish(req, err) }))
}

// refuse answers a request to an endpoint that has ended.
func (t *Table) refuse(sender *actor.PID, id uint64, kind rma.OpKind, cause error) {
	req := &request{key: key{id: id}}
	r, _ := t.admit(sender, req) // cause says more than any error of admit
	r.finish(req, &rma.OpError{Op: kind.String(), Err: cause})
}

func (t *Table) cancel(sender *actor.PID, k key) {
	if r := t.find(sender); r != nil {
		r.cancel(k)
	}
}

// remove drops the requester's entry if it has stopped, or if its end cannot be observed and it has nothing pending.
func (t *Table) remove(r *requester) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requesters[r.name] == r && r.removable() {
		delete(t.requesters, r.name)
	}
}
