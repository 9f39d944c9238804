package grain

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
	"railyard/internal/protoactor/local"
)

// This file has the parts of a start that may wait, which run outside the placement actor.

// startLimit bounds the wait for other members' answers, and for the kind's turn. It is below relayLimit, so that the caller gets the
// reason, and asks again.
const startLimit = 3 * time.Second

var errGoexit = errors.New("its producer has ended its goroutine")

// kind is one of this member's kinds. It is safe for concurrent use.
type kind struct {
	*cluster.ActivatedKind
	counts *nodeapi.Kind
	// turn is a semaphore. Applications may rely on a kind's producer running once at a time.
	turn chan struct{}
}

// started is the result of a start, for the placement actor.
type started struct {
	activation *activation
	pid        *actor.PID
	move       *move
	err        error
}

// runStart starts a grain once the members in ask have let it go, unless the view's context ends first.
func (l *lookup) runStart(ctx context.Context, placement actor.Context, a *activation, ask []string) {
	system := l.cluster.ActorSystem
	s := &started{activation: a, err: errGoexit}
	defer system.Root.Send(l.placement, s)
	if err := l.awaitTurn(ctx, a, ask); err != nil {
		s.err = err
		return
	}
	defer func() { <-a.kind.turn }()
	s.pid, s.err = a.spawn(detached{placement})
	if s.err == nil && !l.topics.runs(a.id.GetKind()) {
		process, _ := system.ProcessRegistry.GetLocal(s.pid.GetId())
		s.move = newMove(process, &l.callers)
	} else if s.err != nil && !errors.Is(s.err, errMoved) {
		a.kind.counts.FailedStarts.Add(1)
	}
}

// awaitTurn takes the kind's turn, once the members in ask have let the grain go.
func (l *lookup) awaitTurn(ctx context.Context, a *activation, ask []string) error {
	if len(ask) == 0 {
		select {
		case a.kind.turn <- struct{}{}:
			return nil
		default:
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := l.askAbout(ctx, a.id, ask); err != nil {
		return err
	}
	select {
	case a.kind.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			a.kind.counts.FailedStarts.Add(1)
		}
		return fmt.Errorf("%s is still waiting for the producer of an earlier grain of this kind", l.node.Address())
	}
}

// spawn runs the producer first, so that its actor can be discarded if the grain has gone elsewhere meanwhile.
func (a *activation) spawn(parent actor.Context) (*actor.PID, error) {
	system := parent.ActorSystem()
	props := cluster.WithClusterIdentity(a.kind.Props, a.id)
	if produce := protoactor.Producer(props); produce != nil {
		var first atomic.Pointer[actor.Actor]
		if err := callback.Run(system, "producer", func() { first.Store(new(produce(system))) }); err != nil {
			return nil, err
		}
		props.Configure(actor.WithProducer(func() actor.Actor {
			if made := first.Swap(nil); made != nil {
				return *made
			}
			return produce(system)
		}))
	}
	if a.decided.Swap(true) {
		return nil, errMoved
	}
	return local.Spawn(parent, props, a.name())
}

// detached is the placement actor as a parent in another goroutine. That actor supervises the child and is told of its stop, but lacks it
// in its list of children, which only its own goroutine may change.
type detached struct{ actor.Context }

// SpawnNamed implements actor.Context.
func (d detached) SpawnNamed(props *actor.Props, name string) (*actor.PID, error) {
	return protoactor.Spawner(props)(d.ActorSystem(), d.Self().GetId()+"/"+name, props, d)
}
