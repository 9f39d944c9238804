package durable

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
)

// This file wakes the grains that have work: at once after a commit that has added some, and otherwise by polls. It decides nothing, so a
// second waker does no harm.

const (
	wakerKind = "durable-waker"
	pollEvery = time.Second
	// wakeTime is longer than the batch that a wake finds running, and its own, may take.
	wakeTime = 2*workTime + storeTime
	// maxWakes bounds a member's open wakes after commits. Further ones are left to the polls.
	maxWakes = 4096
	// maxTimers bounds a member's timers for the reminders that are due before a poll would find them.
	maxTimers  = 4096
	sweepEvery = time.Minute
	sweepLimit = 1000
)

// wakers is what a member's wakes share. It is safe for concurrent use.
type wakers struct {
	*host
	timers atomic.Int64

	mu sync.Mutex
	// open has the grains that are being woken. If the value is not 0, more work has come meanwhile, which is due by then.
	open map[string]int64
}

func newWakers(h *host) *wakers { return &wakers{host: h, open: make(map[string]int64)} }

// follow takes the work that a commit has added.
func (w *wakers) follow(added []work) {
	for _, a := range added {
		switch wait := time.Until(time.UnixMilli(a.due)); {
		case wait <= 0:
			w.wakeSoon(a.grain, a.due)
		case wait > pollEvery:
		case w.timers.Add(1) > maxTimers:
			w.timers.Add(-1)
		default:
			grain, due := a.grain, a.due
			time.AfterFunc(wait, func() {
				w.timers.Add(-1)
				w.wakeSoon(grain, due)
			})
		}
	}
}

func (w *wakers) wakeSoon(grain string, due int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if next, open := w.open[grain]; open {
		w.open[grain] = max(next, due)
	} else if len(w.open) < maxWakes && w.life.Err() == nil && slices.Contains(w.sharing.hosted(), kindOf(grain)) {
		w.open[grain] = 0
		go w.wakeUntilDone(grain, due)
	}
}

// pageSize makes room for the grains of a shard that are being woken, so that slow ones do not hide the others.
func (w *wakers) pageSize(shard int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	size := maxBatch
	for grain := range w.open {
		if size < maxWakes && shardOf(grain) == shard {
			size++
		}
	}
	return size
}

// claim reports whether the caller must call wakeUntilDone.
func (w *wakers) claim(grain string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, open := w.open[grain]
	if !open {
		w.open[grain] = 0
	}
	return !open
}

// wakeUntilDone reports whether the grain has answered.
func (w *wakers) wakeUntilDone(grain string, due int64) (woken bool) {
	for due != 0 {
		woken = w.wake(grain, due)
		w.mu.Lock()
		if due = w.open[grain]; due == 0 {
			delete(w.open, grain)
		} else {
			w.open[grain] = 0
		}
		w.mu.Unlock()
	}
	return woken
}

// wake has a grain run its work. If it cannot, that work counts as failing, and so holds up no other grain's.
func (w *wakers) wake(grain string, due int64) bool {
	ctx, cancel := context.WithTimeout(w.life, wakeTime)
	defer cancel()
	began := time.Now()
	a, err := attempt(ctx, w.node, grain, request{Born: due * 1000})
	if err == nil && len(a.Again) == 0 {
		return true
	}
	if err == nil {
		err = lastReason{a.Again}
	}
	if w.life.Err() != nil || ctx.Err() == nil && !errors.Is(err, errUnreadable) { // the next poll tries again
		return false
	}
	f := failure{text: textOf(err), since: millis(began), due: millis(time.Now().Add(retryAfter))}
	w.log.failed(work{grain: grain}, f.text)
	postpone := func(ctx context.Context, t tables) error { return t.postpone(ctx, grain, millis(began), f) }
	if err := w.Store.do(w.life, "poll", postpone); err != nil {
		w.log.storeFailed(err)
	}
	return false
}

// waker is a kept grain that polls one shard. That of the first also sweeps.
type waker struct {
	*wakers
	stop context.CancelFunc
}

// Receive implements actor.Actor.
func (w *waker) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		shard, _ := strconv.Atoi(m.Identity.Identity) // any other identity polls the first once more
		var ctx context.Context
		ctx, w.stop = context.WithCancel(w.life)
		go w.poll(ctx, shard, false)
		go w.poll(ctx, shard, true)
		if shard == 0 {
			go w.sweep(ctx)
		}
	case *actor.Stopping, *actor.Restarting:
		if w.stop != nil {
			w.stop()
		}
	}
}

// poll wakes a shard's grains that have fresh work, or failing work. The second kind gets one page a second, so it starves nothing.
func (w *waker) poll(ctx context.Context, shard int, failing bool) {
	for pause := time.Duration(0); sleep(ctx, pause); {
		began, kinds, limit := time.Now(), w.sharing.hosted(), w.pageSize(shard)
		var grains []string
		if w.sharing.check() == nil && len(kinds) > 0 {
			err := w.Store.do(ctx, "poll", func(ctx context.Context, t tables) (err error) {
				grains, err = t.due(ctx, kinds, shard, failing, millis(began), limit)
				return err
			})
			if err != nil && ctx.Err() == nil {
				w.log.storeFailed(err)
			}
		}
		woken := w.wakeAll(grains, millis(began))
		if pause = pollEvery - time.Since(began); !failing && len(grains) == limit && woken > 0 {
			pause = 0
		}
	}
}

// wakeAll returns how many of the grains have answered, when all have or the next poll is due.
func (w *waker) wakeAll(grains []string, now int64) (woken int) {
	results, open := make(chan bool, len(grains)), 0
	for _, grain := range grains {
		if w.claim(grain) {
			open++
			go func() { results <- w.wakeUntilDone(grain, now) }()
		}
	}
	for limit := time.After(pollEvery); open > 0; open-- {
		select {
		case answered := <-results:
			if answered {
				woken++
			}
		case <-limit:
			return woken
		}
	}
	return woken
}

func (w *waker) sweep(ctx context.Context) {
	for pause := pollEvery; sleep(ctx, pause); {
		more := false
		err := w.Store.do(ctx, "maintain", func(ctx context.Context, t tables) (err error) {
			more, err = t.sweep(ctx, millis(time.Now()), sweepLimit)
			return err
		})
		if pause = sweepEvery; more {
			pause = 0
		}
		if err != nil && ctx.Err() == nil {
			w.log.storeFailed(err)
		}
	}
}
