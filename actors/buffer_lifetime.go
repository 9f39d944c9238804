package actors

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"

	"railyard/internal/protoactor"
)

// LeaseOption limits the life of a [Buffer]: [OwnedBy] or [ExpiresAfter]. With both, the first to apply ends it.
type LeaseOption func(*leaseTerms)

type leaseTerms struct {
	owned, timed bool
	owner        *actor.PID
	limit        time.Duration
}

// OwnedBy ends a buffer with an actor, local or remote: when that stops, does not exist, or its session ends. A local owner's buffers also
// end when its supervisor restarts it, before it receives Restarting. That needs an actor.SupervisorEvent, which an all-for-one strategy
// does not publish for the siblings of the failed actor: those must release their buffers on Restarting. A remote owner must be one that
// this node may watch.
//
// The sender of a call or a future's request is not an actor, and is refused: give such a buffer a time limit.
func OwnedBy(owner *actor.PID) LeaseOption {
	return func(t *leaseTerms) { t.owned, t.owner = true, owner }
}

// ExpiresAfter ends a buffer after a time, which counts from the return of Lease or Keep.
func ExpiresAfter(limit time.Duration) LeaseOption {
	return func(t *leaseTerms) { t.timed, t.limit = true, limit }
}

func termsOf(opts []LeaseOption) (leaseTerms, error) {
	var t leaseTerms
	for _, opt := range opts {
		if opt != nil {
			opt(&t)
		}
	}
	switch {
	case t.owned && t.owner.GetId() == "":
		return t, fmt.Errorf("OwnedBy: %w", ErrNoTarget)
	case t.owned && isFuture(t.owner.Id):
		return t, fmt.Errorf("OwnedBy names the sender of a call, which is not an actor (use ExpiresAfter): %w", ErrNoTarget)
	}
	return t, nil
}

// lifetime ends a buffer on its terms. It is the process that watches the owner. Each buffer has its own, so that the Terminated of an
// earlier actor with the same name cannot end it.
type lifetime struct {
	buffer *Buffer

	// mu orders start before cancel.
	mu          sync.Mutex
	timer       *time.Timer
	owner, self *actor.PID
	canceled    bool
	// local is the owner if that is a local actor. It is set before the watch begins, and then needs no lock.
	local *actor.ActorProcess
}

var _ actor.Process = (*lifetime)(nil)

// setTerms replaces the buffer's lifetime.
func (b *Buffer) setTerms(t leaseTerms) error {
	var next *lifetime
	if t.owned || t.timed {
		next = &lifetime{buffer: b}
	}
	b.mu.Lock()
	previous, err := b.lifetime, b.cause
	if err == nil {
		b.lifetime = next
	}
	b.mu.Unlock()
	if err != nil {
		return err
	}
	previous.cancel()
	if next != nil {
		next.start(t)
	}
	return nil
}

func (l *lifetime) start(t leaseTerms) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.canceled {
		return
	}
	if t.timed {
		l.timer = time.AfterFunc(t.limit, func() { l.buffer.expire(l, fmt.Sprintf("its time limit of %s has passed", t.limit)) })
	}
	if !t.owned {
		return
	}
	n := l.buffer.pool.node
	l.owner = actor.NewPID(t.owner.Address, t.owner.Id)
	if n.isLocal(l.owner.Address) {
		l.owner = n.system.NewLocalPID(n.names.local(l.owner.Id))
		l.buffer.pool.owners.add(l.owner.Id, l)
		process, _ := n.system.ProcessRegistry.GetLocal(l.owner.Id)
		l.local, _ = process.(*actor.ActorProcess)
	}
	// With a future's id it takes no place in the name tables of either node.
	l.self, _ = n.system.ProcessRegistry.Add(l, "future"+protoactor.NextID(n.system))
	l.tellOwner(&actor.Watch{Watcher: l.self})
}

// tellOwner sends a system message without waiting. A local owner never runs in this goroutine, where it could release the buffer.
func (l *lifetime) tellOwner(message actor.SystemMessage) {
	n := l.buffer.pool.node
	if !n.isLocal(l.owner.Address) {
		n.peer(l.owner.Address).process(l.owner.Id).SendSystemMessage(l.owner, message)
	} else if owner, alive := n.system.ProcessRegistry.GetLocal(l.owner.Id); alive {
		n.inlets.PostSystemTo(owner, l.owner.Id, message)
	} else {
		l.buffer.expire(l, "its owner has stopped")
	}
}

// cancel stops the timer and the watch. It does nothing on nil.
func (l *lifetime) cancel() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.canceled = true; l.timer != nil {
		l.timer.Stop()
	}
	if l.owner == nil {
		return
	}
	pool := l.buffer.pool
	pool.owners.remove(l.owner.Id, l)
	// An Unwatch for a peer that is gone would dial it.
	if n := pool.node; n.isLocal(l.owner.Address) || n.watches.has(watchName{l.self.Id, l.owner.Id}) {
		l.tellOwner(&actor.Unwatch{Watcher: l.self})
	}
	pool.node.system.ProcessRegistry.Remove(l.self)
}

// SendSystemMessage implements actor.Process.
func (l *lifetime) SendSystemMessage(_ *actor.PID, message any) {
	m, ok := message.(*actor.Terminated)
	if !ok {
		return
	}
	if l.local != nil {
		if process, _ := l.buffer.pool.node.system.ProcessRegistry.GetLocal(l.owner.Id); process == actor.Process(l.local) {
			time.AfterFunc(stoppingPoll, l.watchAgain)
			return
		}
	}
	l.buffer.expire(l, fmt.Sprintf("its owner %q has ended (%s)", m.Who.GetId(), m.Why))
}

// stoppingPoll is how often an owner that is stopping is watched again.
const stoppingPoll = 50 * time.Millisecond

// watchAgain is for an owner that waits for its children to stop. Protoactor answers a Watch at once then, although the actor still handles
// messages and may use the buffer. The answer comes from its mailbox, so never during its last handler.
func (l *lifetime) watchAgain() {
	if l.buffer.endsWith(l) {
		l.local.SendSystemMessage(l.owner, &actor.Watch{Watcher: l.self})
	}
}

// SendUserMessage implements actor.Process.
func (*lifetime) SendUserMessage(*actor.PID, any) {}

// Stop implements actor.Process.
func (*lifetime) Stop(*actor.PID) {}

// has reports whether a watch between two ids is in the table.
func (t *watches) has(name watchName) bool {
	return len(t.named(name, func(*watch) bool { return true })) > 0
}

// localOwners ends the buffers of local actors that are restarted, which a watch does not report.
type localOwners struct {
	node         *Node
	subscription *eventstream.Subscription

	mu    sync.Mutex
	owned map[string]map[*lifetime]struct{} // by the owner's id
}

func (o *localOwners) start(n *Node) {
	o.node, o.owned = n, make(map[string]map[*lifetime]struct{})
	o.subscription = n.system.EventStream.Subscribe(func(event any) {
		if e, ok := event.(*actor.SupervisorEvent); ok && e.Directive == actor.RestartDirective {
			o.restarted(e.Child.GetId())
		}
	})
}

func (o *localOwners) stop() { o.node.system.EventStream.Unsubscribe(o.subscription) }

func (o *localOwners) restarted(id string) {
	o.mu.Lock()
	lifetimes := slices.Collect(maps.Keys(o.owned[id]))
	o.mu.Unlock()
	for _, l := range lifetimes {
		l.buffer.expire(l, "its owner was restarted")
	}
}

func (o *localOwners) add(id string, l *lifetime) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.owned[id] == nil {
		o.owned[id] = make(map[*lifetime]struct{})
	}
	o.owned[id][l] = struct{}{}
}

func (o *localOwners) remove(id string, l *lifetime) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if delete(o.owned[id], l); len(o.owned[id]) == 0 {
		delete(o.owned, id)
	}
}
