package actors

import (
	"context"
	"math"
	"reflect"
	"runtime"
	"strings"
	"time"

	"railyard/actors/internal/inlet"
	"railyard/endpoint"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rail"
)

// This part bounds Shutdown's waits for the application.

// part returns one nth of the time that ctx leaves, and at most limit.
func part(ctx context.Context, n, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(time.Until(deadline)/n, limit)
	}
	return limit
}

const (
	// Go cannot tell which actor a goroutine runs. One that makes no progress for callerStall is taken for a caller of Shutdown.
	callerStall = time.Second
	forever     = time.Duration(math.MaxInt64)
)

// workWait is a wait of Shutdown for work that may never finish.
type workWait struct {
	stopper *stopper
	// remaining returns the amount of work, and how many actors have it.
	remaining func() (work, actors int)
	// unaccepted is the part of that work which began after Shutdown. It is waited for, but its end is no progress.
	unaccepted  int
	work        int // the rest
	answered    int64
	moved       time.Time // when work last fell, or a request was answered
	callerStall time.Duration
}

func (s *stopper) newWait(ctx context.Context, remaining func() (work, actors int)) *workWait {
	return &workWait{stopper: s, remaining: remaining, moved: time.Now(), callerStall: part(ctx, 4, callerStall)}
}

// run returns when no work is left but that of Shutdown's callers, when none has finished for stall, after limit, or when ctx ends.
func (w *workWait) run(ctx context.Context, limit, stall time.Duration) {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < limit; {
		work, actors := w.remaining()
		answered := w.stopper.answered.Load() + int64(w.stopper.jobs.Ended())
		if work-w.unaccepted < w.work || answered > w.answered {
			w.moved = time.Now()
		}
		w.work, w.answered = work-w.unaccepted, answered
		if idle := time.Since(w.moved); work == 0 || idle >= stall || idle >= w.callerStall && w.stopper.mayBeCallers(max(actors, 1)) {
			return
		}
		time.Sleep(inlet.PollPause(actors))
	}
}

// drain runs a wait for the application's actors, within the limits of one step.
func (s *stopper) drain(ctx context.Context, w *workWait, inNode bool) {
	w.run(ctx, part(ctx, 2, s.node.cfg.OutageLimit), s.stallLimit(w, inNode))
}

// stallLimit returns how long a wait for the application's actors goes on without progress.
func (s *stopper) stallLimit(w *workWait, inNode bool) time.Duration {
	if inNode { // the caller may be a reader that the wait depends on
		return min(s.node.cfg.shutdownWait(), w.callerStall)
	}
	return s.node.cfg.shutdownWait()
}

// ended returns a context that has ended.
func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// This part finds out from its stack what the caller of Shutdown is in the middle of, since Shutdown cannot wait for that.

var (
	endpointPackage = reflect.TypeFor[endpoint.Manager]().PkgPath()
	railPackage     = reflect.TypeFor[rail.Event]().PkgPath() + "."
)

// callSite is what a goroutine that calls Shutdown is in the middle of.
type callSite struct {
	actor      bool // a handler or an Await
	grain      bool // a grain's handler or continuation
	await      bool // the work of an Await
	node       bool // a callback from the network side or the activator
	delivering bool // a peer's message
	activator  bool // a spawn, or its supervision
}

func caller() (from callSite) {
	stack := make([]uintptr, 1024)
	frames := runtime.CallersFrames(stack[:runtime.Callers(1, stack)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		in := func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) }
		activator := in(ownPackage + "/internal/spawn.(*activator)")
		from.actor = from.actor || protoactor.RunsActor(frame.Function) || frame.Function == taskWork
		from.grain = from.grain || protoactor.RunsGrain(frame.Function) || local.ContinuesGrain(frame.Function)
		from.await = from.await || frame.Function == taskWork
		from.node = from.node || in(endpointPackage+".") || in(endpointPackage+"/internal/") || in(railPackage) || activator
		from.delivering = from.delivering || in(ownPackage+".(*posting).") || in(ownPackage+".host.Decode")
		from.activator = from.activator || activator || protoactor.RunsPool(frame.Function) // a spawn waits for its pool's routees
	}
	return from
}
