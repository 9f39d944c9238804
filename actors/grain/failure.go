package grain

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/internal/base/escape"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
)

// This file has what follows a panic in a grain's start: in its producer, at actor.Started, or at cluster.ClusterInit. From then until a
// start has succeeded, the member answers each request for the grain with that panic, and tries again only after a pause.

const (
	// startPanics is how many panics in a row fail a start. The restarts between them keep the mailbox, which has one-way messages too.
	startPanics = 3
	// The pause after a failed start doubles from firstRetry to lastRetry.
	firstRetry = 100 * time.Millisecond
	lastRetry  = 2 * time.Second
	// A member remembers at most maxFailures grains, each for keepFailure.
	maxFailures = 4096
	keepFailure = time.Minute
)

var stopStrategy = actor.NewOneForOneStrategy(0, 0, func(any) actor.Directive { return actor.StopDirective })

// failure is a grain's latest failed start.
type failure struct {
	err   error
	at    time.Time
	pause time.Duration
}

// failures has the grains whose latest start has failed. Owner: the placement actor.
type failures map[grainKey]failure

// last returns the zero value for a grain that has not failed lately.
func (fs failures) last(key grainKey) failure {
	if f, failed := fs[key]; failed && time.Since(f.at) >= keepFailure {
		delete(fs, key)
	}
	return fs[key]
}

func (fs failures) add(key grainKey, bug error) error {
	before := fs.last(key)
	if before.err == nil && len(fs) == maxFailures {
		for other := range fs {
			delete(fs, other)
			break
		}
	}
	err := cause.New(escape.Cut(bug.Error()))
	fs[key] = failure{err: err, at: time.Now(), pause: min(max(2*before.pause, firstRetry), lastRetry)}
	return err
}

// strategyFor takes a grain's panic. It returns protoactor's default strategy, unless the grain's start has failed.
func (p *placement) strategyFor(grain *actor.PID, reason, message any) actor.SupervisorStrategy {
	a := p.byID[grain.GetId()]
	if a == nil || !a.failed && !a.notePanic(message) {
		return actor.DefaultSupervisorStrategy()
	}
	if !a.failed {
		a.failed = true
		a.kind.counts.FailedStarts.Add(1)
		a.obstacle = p.failures.add(keyOf(a.id), &callback.Panic{Callback: "the grain's start", Value: reason})
	}
	return stopStrategy
}

// notePanic takes the message at which the grain has panicked, and reports whether its start has failed.
func (a *activation) notePanic(message any) bool {
	switch message.(type) {
	case *actor.Started: // only the first incarnation's comes from the mailbox
		a.panics = 1
		return a.obstacle != nil // no caller has its PID, so its mailbox is empty
	case *actor.Restart, *actor.Terminated: // a later one starts at the restart, or when the last child has stopped
		if a.panics > 0 {
			a.panics++
		}
	default:
		a.panics = 0
	}
	return a.panics == startPanics
}

// confirmStart lifts an activation's obstacle once the grain has handled cluster.ClusterInit without a panic. Both steps are system
// messages, so the first follows actor.Started, and the second follows the report of any panic there.
func (p *placement) confirmStart(a *activation) {
	registry := p.cluster.ActorSystem.ProcessRegistry
	self, _ := registry.GetLocal(placementID)
	lift := func() {
		if !a.failed && p.byID[a.actorID] == a {
			a.obstacle = nil
			delete(p.failures, keyOf(a.id))
		}
	}
	process, _ := registry.GetLocal(a.actorID)
	grain, isActor := process.(*actor.ActorProcess)
	if !isActor { // it is a router, or has stopped
		lift()
		return
	}
	go grain.SendSystemMessage(a.pid, protoactor.Continuation(nil, func() { // its dispatcher may run it in the sender's goroutine
		self.SendSystemMessage(p.placement, protoactor.Continuation(nil, lift))
	}))
}
