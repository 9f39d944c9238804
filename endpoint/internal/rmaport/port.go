package rmaport

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/protoactor"
	"railyard/rma"
)

// StartFunc starts an operation, and calls done exactly once with its result, possibly before it returns. It returns a function that
// cancels the operation without waiting.
type StartFunc func(c *rma.OpConfig, done func(error)) (cancel func())

// idSuffix follows the id of the endpoint's actor in the id of its port.
const idSuffix = "/rma"

// Port is the process behind an endpoint's public PID. To watchers it stands for the endpoint's actor.
type Port struct {
	table *Table
	pid   *actor.PID
	peer  string

	mu sync.Mutex
	// Owner of the rest: mu. Close drops start and actor, so that a PID that outlives its endpoint does not keep it in memory.
	start    StartFunc
	actor    *actor.PID
	cause    error
	watchers actor.PIDSet
}

var _ actor.Process = (*Port)(nil)

// Open returns the port of the endpoint whose actor is owner.
func (t *Table) Open(owner *actor.PID, peer string, start StartFunc) *Port {
	p := &Port{peer: peer, table: t, start: start, actor: owner}
	p.pid = protoactor.BoundPID(t.system, owner.Id+idSuffix, p)
	t.system.ProcessRegistry.Add(p, p.pid.Id)
	return p
}

// PID returns the port's PID, which keeps leading to it after Close.
func (p *Port) PID() *actor.PID { return p.pid }

// Close notifies the watchers that the endpoint's actor has stopped. Later requests fail with cause.
func (p *Port) Close(cause error) {
	p.mu.Lock()
	watchers := p.watchers.Values()
	p.start, p.actor, p.cause, p.watchers = nil, nil, cause, actor.PIDSet{}
	p.mu.Unlock()
	p.table.system.ProcessRegistry.Remove(p.pid)
	for _, watcher := range watchers {
		p.notifyTerminated(watcher)
	}
}

func (p *Port) notifyTerminated(watcher *actor.PID) {
	process, alive := p.table.system.ProcessRegistry.Get(watcher)
	switch message := (&actor.Terminated{Who: p.pid}); {
	case !alive:
	case protoactor.Prompt(process):
		process.SendSystemMessage(watcher, message)
	default:
		go process.SendSystemMessage(watcher, message)
	}
}

// SendUserMessage implements actor.Process. It runs in the sender's goroutine and does not block.
func (p *Port) SendUserMessage(pid *actor.PID, message any) {
	_, body, sender := actor.UnwrapEnvelope(message)
	p.mu.Lock()
	start, owner, cause := p.start, p.actor, p.cause
	p.mu.Unlock()
	if id, ok := cancelOf(body); ok {
		p.table.cancel(sender, p, id)
		return
	}
	id, c, ok := operationOf(body)
	switch {
	case !ok && owner == nil:
		p.table.system.DeadLetter.SendUserMessage(pid, message)
	case !ok:
		p.table.system.Root.Send(owner, message)
	case sender == nil:
		p.table.log.Warn("operation message has no sender to receive Done (use Request)", zap.Stringer("kind", c.Kind))
	case start == nil:
		p.table.refuse(sender, id, failure(c.Kind, p.peer, cause))
	default:
		p.table.begin(sender, p, id, &c, start)
	}
}

// SendSystemMessage implements actor.Process.
func (p *Port) SendSystemMessage(pid *actor.PID, message any) {
	switch m := message.(type) {
	case *actor.Watch:
		if !p.watch(m.Watcher) {
			p.notifyTerminated(m.Watcher)
		}
	case *actor.Unwatch:
		p.mu.Lock()
		defer p.mu.Unlock()
		p.watchers.Remove(m.Watcher)
	case *actor.Stop:
		p.Stop(pid)
	}
}

// watch adds a watcher, and reports whether the port is open.
func (p *Port) watch(watcher *actor.PID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.actor != nil {
		p.watchers.Add(watcher)
	}
	return p.actor != nil
}

// Stop implements actor.Process. It stops the endpoint's actor, which ends the endpoint.
func (p *Port) Stop(*actor.PID) {
	p.mu.Lock()
	owner := p.actor
	p.mu.Unlock()
	if owner != nil {
		p.table.system.Root.Stop(owner)
	}
}
