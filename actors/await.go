package actors

import (
	"context"
	"errors"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/spawn"
	"railyard/internal/local"
	"railyard/rma"
)

// NodeOf returns the node of the actor's system, or nil if that has none. An actor from [Config.Kinds] always has one.
func NodeOf(c actor.Context) *Node {
	n, _ := c.ActorSystem().Extensions.Get(extensionID).(*Node)
	return n
}

// Await lets an actor wait for anything without blocking: a call, put, get or spawn, or several in a row. Call it inside Receive. It runs
// work in a goroutine of its own, and then calls then in the actor, between two messages:
//
//	actors.Await(c, func(ctx context.Context) (*Price, error) {
//		return actors.Ask[*Price](ctx, actors.NodeOf(c), catalog, item)
//	}, func(price *Price, err error) {
//		c.Respond(…)
//	})
//
// During then, c has the message and the sender that it had when Await was called. work must not use the actor's state or c, except to
// pass it to [NodeOf] and [Node.SpawnLinked]. A panic in either function is the actor's failure.
//
// ctx ends at the [Deadline] of the current message, if it has one, and when the actor stops or restarts. In that case then is not
// called, and a call that the actor was serving fails with rma.ErrOutcomeUnknown. Several Awaits run in no particular order.
func Await[T any](c actor.Context, work func(ctx context.Context) (T, error), then func(T, error)) {
	var value T
	var err error
	startTask(c, func(ctx context.Context) { value, err = work(ctx) }, func() { then(value, err) })
}

// task is one Await.
type task struct {
	actor actor.Context

	mu sync.Mutex
	// Owner of the rest: mu.
	children []*actor.PID // spawned with a link, and yet to be adopted
	orphaned bool         // the actor has stopped or restarted
}

type taskKey struct{}

var errActorEnded = rma.Unknown(errors.New("the actor stopped or restarted while it was serving the request"))

func startTask(c actor.Context, work func(context.Context), then func()) {
	t, registry, sender := &task{actor: c}, c.ActorSystem().ProcessRegistry, c.Sender()
	ctx, cancel := Context(c)
	orphan := func() {
		cancel()
		t.orphan()
		local.Forsake(sender, errActorEnded)
	}
	process, alive := registry.GetLocal(c.Self().Id)
	incarnation, stopFollowing := local.Current(c.ActorSystem(), c.Self().Id, process), func() {}
	if incarnation != nil {
		stopFollowing = incarnation.AfterEnd(orphan)
	} else if !alive { // this is a handler of Stopped
		orphan()
	}

	var panicked any
	signal := actor.NewFuture(c.ActorSystem(), -1)
	c.ReenterAfter(signal, func(any, error) { // protoactor restores the current message
		if t.isOrphan() {
			return
		}
		stopFollowing()
		incarnation.Resume(sender, func() {
			if t.adoptChildren(); panicked != nil {
				panic(panicked)
			}
			then()
		})
	})
	go func() {
		defer func() {
			panicked = recover()
			cancel()
			if future, _ := registry.GetLocal(signal.PID().Id); t.isOrphan() {
				registry.Remove(signal.PID())
			} else {
				future.SendUserMessage(signal.PID(), nil)
			}
		}()
		work(context.WithValue(ctx, taskKey{}, t))
	}()
}

// taskOf returns the actor's task that ctx belongs to, or nil.
func taskOf(ctx context.Context, c actor.Context) *task {
	if t, ok := ctx.Value(taskKey{}).(*task); ok && t.actor.Self().Equal(c.Self()) {
		return t
	}
	return nil
}

func (t *task) isOrphan() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.orphaned
}

// orphan records that the continuation will not run, and stops the children that it would have adopted.
func (t *task) orphan() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, child := range t.children {
		t.stop(child)
	}
	t.orphaned, t.children = true, nil
}

func (t *task) stop(child *actor.PID) { go t.actor.ActorSystem().Root.Stop(child) } // a router's Stop waits

// spawnChild spawns a linked child from the task's goroutine. Only the actor's goroutine may add it to the actor's children.
func (t *task) spawnChild(start func() (*actor.PID, error)) (*actor.PID, error) {
	child, err := start()
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.orphaned {
		t.stop(child)
		return nil, spawn.ErrParentEnding
	}
	t.children = append(t.children, child)
	return child, nil
}

// adoptChildren links the new children to the actor, or stops them if that is about to stop or restart.
func (t *task) adoptChildren() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, child := range t.children {
		if _, err := NodeOf(t.actor).spawns.Adopt(t.actor, func() (*actor.PID, error) { return child, nil }); err != nil {
			t.stop(child)
		}
	}
	t.children = nil
}
