package grain

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/rma"
	"railyard/snapshot"
)

// This file has what a leaving node does for topics, after its grains have stopped.

const (
	// briefWait bounds the waits of a leave that no known publication depends on.
	briefWait = time.Second
	// heirPatience is how long a leaving member waits while no other takes one of its logs.
	heirPatience = 2 * takeLimit
)

var errLeftBehind = errors.New("the node has shut down before its subscribers had got them")

// finisher has the stages of Finish. seeking ends when logs stop waiting for their next activations, and serving when nothing more is sent.
type finisher struct {
	seeking, serving       context.Context
	endSeeking, endServing context.CancelFunc
	finishing              atomic.Bool
	finished               chan struct{}
}

func (f *finisher) init(life context.Context) {
	f.finished = make(chan struct{})
	f.serving, f.endServing = context.WithCancel(life)
	f.seeking, f.endSeeking = context.WithCancel(f.serving)
}

// Finish implements nodeapi.Topics. Of several calls, that with the least time decides.
func (t *topics) Finish(ctx context.Context) {
	defer context.AfterFunc(ctx, t.endServing)()
	if t.finishing.Swap(true) {
		<-t.finished
		return
	}
	defer close(t.finished)
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	awaitProgress(t.serving, t.handoverProgress)
	t.endSeeking()
	_, feeds := t.list()
	var finishing sync.WaitGroup
	for _, f := range feeds {
		finishing.Go(f.finish)
	}
	finishing.Wait()
	logs, _ := t.list()
	for _, l := range logs {
		l.leave() // it still runs if the member has not left its cluster
		finishing.Go(func() {
			awaitProgress(t.serving, func() (uint64, time.Duration) { return l.progress(false) })
			l.close(errNotTaken)
		})
	}
	finishing.Wait()
	brief, cancel := context.WithTimeout(t.serving, briefWait)
	defer cancel()
	t.directory.await(brief, true)
	t.endServing()
}

// handoverProgress is for awaitProgress. It counts the logs that another member may take, or has yet to confirm.
func (t *topics) handoverProgress() (left uint64, patience time.Duration) {
	logs, _ := t.list()
	heirs := t.heirs.Load()
	for _, l := range logs {
		if heirs != nil && !l.is(topicServing) && heirs.has(t.node.Address()) &&
			heirs.owner(cluster.NewClusterIdentity(l.name, cluster.TopicActorKind)) != "" {
			left, patience = left+1, heirPatience
		}
	}
	return left, patience
}

// awaitProgress returns when ctx ends, or the state that progress returns has not changed for the patience that it returns.
func awaitProgress(ctx context.Context, progress func() (state uint64, patience time.Duration)) {
	var before uint64
	for pause, changed := time.Millisecond, time.Now(); ; pause = min(2*pause, busyTick/4) {
		state, patience := progress()
		if state != before {
			before, changed = state, time.Now()
		}
		if time.Since(changed) >= patience || !sleep(ctx, pause) {
			return
		}
	}
}

// finish lets the subscribers handle all that has been published so far, counts what they have not, and ends the feed.
func (f *feed) finish() {
	f.mu.Lock()
	f.closing = true
	f.mu.Unlock()
	f.all.markDue(f)
	awaitProgress(f.all.serving, f.progress)
	f.mu.Lock()
	var left uint64
	for _, s := range f.subscribers {
		if s.handout != nil {
			s.handout.Recall()
		}
		if s.process == nil || f.all.alive(s.id, s.process) {
			left += f.lag(s)
		}
		f.drop(s)
	}
	connected := f.err == nil && (f.hasGoal || isOldEpoch(f.epoch))
	f.unlock()
	if left > 0 {
		f.all.env.Lost(f.name, left, snapshot.LostSessionEnded, errLeftBehind)
	}
	f.all.mu.Lock()
	f.forget()
	f.all.mu.Unlock()
	if connected {
		select {
		case <-f.done:
		case <-f.all.serving.Done():
		case <-time.After(briefWait):
		}
	}
}

// progress is for awaitProgress. A subscriber that is in its last handler may be the caller of Shutdown.
func (f *feed) progress() (state uint64, patience time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	mayAnswer := !isOldEpoch(f.epoch) && !errors.Is(f.err, rma.ErrShutdown) && len(f.all.view.Load().members) > 0
	if !f.hasGoal && mayAnswer && len(f.subscribers) > 0 {
		patience = 2 * briefWait
	}
	for _, s := range f.subscribers {
		switch lag := f.lag(s); {
		case s.process != nil && !f.all.alive(s.id, s.process):
		case lag > 0:
			state, patience = state+lag, max(patience, f.all.env.ShutdownWait)
			if s.handout != nil {
				state -= uint64(s.handout.Draws()) // as in check; a sum would stay the same while the lag falls
			}
		case s.handout != nil:
			patience = max(patience, briefWait)
		}
	}
	return state, patience
}
