package actors

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/actors/internal/flow"
	"railyard/endpoint"
	"railyard/internal/cleanup"
	"railyard/internal/protoactor"
	"railyard/rail"
	"railyard/rma"
)

// ending is the state of Shutdown.
type ending struct {
	begun  atomic.Bool
	actors atomic.Int64 // that wait in Shutdown, and so cannot stop
	done   chan struct{}
	err    error
}

// wait returns the result of the first Shutdown, unless ctx ends before there is one.
func (e *ending) wait(ctx context.Context) error {
	select {
	case <-e.done:
	case <-ctx.Done():
	}
	select {
	case <-e.done:
		return e.err
	default:
		return fmt.Errorf("an earlier Shutdown is in progress: %w: %w", rma.ErrShutdown, ctx.Err())
	}
}

// Shutdown ends the node, in this order:
//
//  1. The actors that were spawned for peers process their mailboxes and stop, for up to half of ctx's time.
//  2. Accepted messages and operations are sent. A peer that is not connected yet gets one more attempt. A message that does not
//     arrive is a MessageUndelivered.
//  3. Peers are told, watches and futures end, regions are revoked, and sockets, goroutines and mappings are released.
//
// The actor system keeps running, without a network. After an error, memory from Alloc stays mapped. If an RDMA device hangs
// beyond ctx, the error says what stays registered with it, and wraps rma.ErrStillMapped if that is application memory.
//
// Any goroutine may call Shutdown. A spawned actor that calls it stops afterwards. An event subscriber that runs in one of the node's own
// goroutines cannot wait for them: its call returns once peers are told, or with rma.ErrShutdown if it is not the first.
// Other repeated calls wait for the first until their own ctx ends, and return its result.
func (n *Node) Shutdown(ctx context.Context) error {
	inActor, inNode := caller()
	if inActor {
		n.ending.actors.Add(1)
		defer n.ending.actors.Add(-1)
	}
	first := n.ending.begun.CompareAndSwap(false, true)
	if first {
		go func() {
			n.ending.err = n.shutdown(ctx)
			close(n.ending.done)
		}()
	}
	switch {
	case !inNode && first:
		<-n.ending.done
		return n.ending.err
	case !inNode:
		return n.ending.wait(ctx)
	case !first:
		return fmt.Errorf("an earlier Shutdown is in progress: %w", rma.ErrShutdown)
	}
	select {
	case <-n.manager().Drained():
	case <-ctx.Done():
	}
	return ctx.Err()
}

var endpointPackage = reflect.TypeFor[endpoint.Manager]().PkgPath() + "."

// caller reports whether this goroutine is running an actor, and whether it is in a callback from the network side.
func caller() (inActor, inNode bool) {
	stack := make([]uintptr, 1024)
	frames := runtime.CallersFrames(stack[:runtime.Callers(1, stack)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		inActor = inActor || protoactor.RunsActor(frame.Function)
		inNode = inNode || strings.HasPrefix(frame.Function, endpointPackage)
	}
	return inActor, inNode
}

func (n *Node) shutdown(ctx context.Context) error {
	spawned := n.poisonSpawned(ctx)
	early, done := context.WithTimeout(ctx, part(ctx, 2, n.cfg.OutageLimit))
	spawned.wait(early, spawnedStall)
	done()
	n.spawns.Close()
	n.cancel()
	n.streams.Shutdown()
	err := n.manager().Shutdown(ctx)
	n.requests.close()
	if spawned.wait(ctx, 0); !spawned.onlyCallers() {
		err = errors.Join(err, fmt.Errorf("remotely spawned actors are still running: %w", ctx.Err()))
		n.system.Root.Stop(n.activator.PID)
	} else if len(spawned.ids) == 0 {
		err = errors.Join(err, n.activator.Wait(ctx))
	}
	n.workMu.Lock()
	n.stopping = true
	n.workMu.Unlock()
	close(n.ended)
	n.work.Wait()
	n.workers.Close()
	if n.page != nil {
		err = errors.Join(err, n.page.Close())
	}
	n.events.Close()
	n.stopLog()
	n.log.Info("node stopped", zap.String("address", n.address), zap.Error(err))
	if err == nil && len(spawned.ids) > 0 { // they may still use memory from Alloc
		go func() {
			if err := n.memory.Close(n.activator.Wait(context.Background()) == nil); err != nil {
				n.log.Warn("memory from Alloc was not unmapped", zap.Error(err))
			}
		}()
		return nil
	}
	return errors.Join(err, cleanup.Run(ctx, n.manager().Kind(rail.KindVerbs), func() error { return n.memory.Close(err == nil) }))
}

// part returns one nth of the time that ctx leaves, and at most limit.
func part(ctx context.Context, n, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(time.Until(deadline)/n, limit)
	}
	return limit
}

const (
	// Spawned actors that make no progress for spawnedStall may be waiting for a peer: ending the network releases them.
	spawnedStall = 5 * time.Second
	// Go cannot tell which actor a goroutine runs. One that makes no progress for callerStall is taken for a caller of Shutdown.
	callerStall = time.Second
)

// poisoned are the spawned actors that have yet to stop.
type poisoned struct {
	node        *Node
	ids         []string
	stopped     sync.Map // ids; the activator adds them, after their Stopped handlers have run
	backlog     int
	moved       time.Time
	callerStall time.Duration
}

// poisonSpawned ends spawning for peers, and has the spawned actors stop behind the messages that they have.
func (n *Node) poisonSpawned(ctx context.Context) *poisoned {
	s := &poisoned{node: n, moved: time.Now(), callerStall: part(ctx, 4, callerStall)}
	s.ids = n.activator.End(ctx, &s.stopped) // if ctx has ended, a later step reports that
	for _, id := range s.ids {
		n.inlets.PostUser(id, &actor.PoisonPill{})
	}
	return s
}

func (s *poisoned) onlyCallers() bool { return int64(len(s.ids)) <= s.node.ending.actors.Load() }

// wait returns when all have stopped but Shutdown's callers, when none has made progress for stall (if not 0), or when ctx ends.
func (s *poisoned) wait(ctx context.Context, stall time.Duration) {
	for ctx.Err() == nil {
		if s.poll(); len(s.ids) == 0 {
			return
		}
		if idle := time.Since(s.moved); stall > 0 && idle >= stall || s.onlyCallers() && idle >= s.callerStall {
			return
		}
		time.Sleep(flow.PollPause(len(s.ids)))
	}
}

func (s *poisoned) poll() {
	backlog := 0
	s.ids = slices.DeleteFunc(s.ids, func(id string) bool {
		if _, stopped := s.stopped.Load(id); stopped {
			return true
		}
		backlog += 1 + s.node.inlets.Pending(id)
		return false
	})
	if backlog < s.backlog {
		s.moved = time.Now()
	}
	s.backlog = backlog
}
