package rmaport

import (
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/base/mem"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rma"
)

// Table holds the operations that are requested from any endpoint of a node. A request is removed when it completes.
type Table struct {
	system *actor.ActorSystem
	memory *mem.Tracker
	log    *zap.Logger
	prefix string // of the ids of the node's ports

	mu       sync.Mutex
	outboxes map[name]*sharedOutbox
	byID     map[key]*request                       // an orphan stays until its ID is used again
	gets     map[*mem.Tracked]map[*request]struct{} // by destination; also those whose ID was used again
}

// name identifies a PID. The address is empty for a local one, which may have been made before the node had its address.
type name struct{ address, id string }

// NewTable returns the table for the endpoints whose actors are children of parent. It follows the system's events for as long as the
// system lives, since requests are answered after the node has shut down too.
func NewTable(system *actor.ActorSystem, parent *actor.PID, memory *mem.Tracker, log *zap.Logger) *Table {
	t := &Table{system: system, memory: memory, log: log, prefix: parent.Id + "/", outboxes: make(map[name]*sharedOutbox),
		byID: make(map[key]*request), gets: make(map[*mem.Tracked]map[*request]struct{})}
	system.EventStream.Subscribe(t.handleEvent)
	return t
}

// handleEvent answers a request to a copy of a closed port's PID, which no longer leads to the port.
func (t *Table) handleEvent(event any) {
	e, ok := event.(*actor.DeadLetterEvent)
	if !ok || e.Sender == nil || !strings.HasPrefix(e.PID.GetId(), t.prefix) || !strings.HasSuffix(e.PID.GetId(), idSuffix) {
		return
	}
	if id, c, ok := operationOf(e.Message); ok {
		t.refuse(e.Sender, id, failure(c.Kind, "", rma.ErrEndpointDown))
	}
}

func (t *Table) nameOf(pid *actor.PID) name {
	if pid.Address == t.system.ProcessRegistry.Address || pid.Address == protoactor.NoHost {
		return name{id: pid.Id}
	}
	return name{pid.Address, pid.Id}
}

// admit records a request. With an error it must not be started.
func (t *Table) admit(sender *actor.PID, req *request) error {
	process, alive := t.system.ProcessRegistry.Get(sender) // a handler of Stopped is not in the registry any more
	req.from = requester{pid: sender, process: process, incarnation: local.Current(t.system, sender.Id, process)}
	t.mu.Lock()
	defer t.mu.Unlock()
	if alive && req.from.incarnation == nil {
		if t.outboxes[req.sender] == nil {
			t.outboxes[req.sender] = new(sharedOutbox)
		}
		req.from.shared = t.outboxes[req.sender]
		req.from.shared.pending++
	}
	return t.insert(req)
}
