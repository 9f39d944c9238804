package rmaport

import (
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/protoactor"
	"railyard/rma"
)

// Table holds the operations that are requested from any endpoint of a node, and their requesters.
//
// A request is removed when it completes. An actor is removed when it stops, a future when it completes, and any other requester when it
// has nothing pending.
type Table struct {
	system *actor.ActorSystem
	log    *zap.Logger
	prefix string // of the ids of the node's ports

	mu         sync.Mutex
	requesters map[name]*requester
	byID       map[key]*request      // an orphan stays until its ID is used again
	gets       map[*request]struct{} // also those whose ID was used again
}

// name identifies a PID. The address is empty for a local one, which may have been made before the node had its address.
type name struct{ address, id string }

// NewTable returns the table for the endpoints whose actors are children of parent. It follows the system's events for as long as the
// system lives, since requests are answered after the node has shut down too.
func NewTable(system *actor.ActorSystem, parent *actor.PID, log *zap.Logger) *Table {
	t := &Table{system: system, log: log, prefix: parent.Id + "/", requesters: make(map[name]*requester),
		byID: make(map[key]*request), gets: make(map[*request]struct{})}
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

// admit records a request. With an error it must not be started.
func (t *Table) admit(sender *actor.PID, req *request) error {
	process, alive := t.system.ProcessRegistry.Get(sender)
	t.mu.Lock()
	r := t.requesters[req.sender]
	mailbox, _ := process.(*actor.ActorProcess)
	isNew := alive && (r == nil || r.actor != mailbox) // an actor's name is free before its watchers learn that it has stopped
	switch {
	case !alive: // as in a handler of Stopped
		r = newRequester(t, sender, process)
		r.stopped = true
	case isNew:
		r = newRequester(t, sender, process)
		t.requesters[r.name] = r
	}
	r.add(req)
	err := t.insert(req)
	t.mu.Unlock()
	if isNew {
		r.follow()
	}
	return err
}

// remove drops the requester's entry if it has stopped, or if its end cannot be observed and it has nothing pending.
func (t *Table) remove(r *requester) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requesters[r.name] == r && r.removable() {
		delete(t.requesters, r.name)
	}
}
