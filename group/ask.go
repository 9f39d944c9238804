package group

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
	"railyard/supervision"
)

// overdueFor is how long a member counts as busy with a call that its caller has given up, unless it answers another.
const overdueFor = 10 * time.Second

// Result is one member's part in a call. Err has the three outcomes of actors.Node.Ask, and [ErrNotLive] means that the call did not run.
type Result[R any] struct {
	Reply R
	Err   error
}

// AskAll calls every live member, and waits until each has answered or failed, or ctx ends. It returns the results by rank, also with
// an error, which is the [Errors] of those that have failed. A vacant rank has [ErrNotLive] in its result, but is no failure.
func AskAll[R any](ctx context.Context, g *Group, request any) ([]Result[R], error) {
	return askMany[R](ctx, g, tally{}, func(int, int) any { return request })
}

// AskEach is like [AskAll], with a request for each rank, such as its share of a job. size is the number of ranks, and so of results. It is
// the same throughout one call, and may grow between two. The function is called in the caller's goroutine, for the live ranks.
//
// The error is nil only if every rank has answered. Unlike in AskAll, a vacant one is among the [Errors], with [ErrNotLive]: give its share
// to another member with [AskOne]. A group without ranks fails with [ErrTooFew].
func AskEach[R any](ctx context.Context, g *Group, request func(rank, size int) any) ([]Result[R], error) {
	if request == nil {
		return nil, fmt.Errorf("%w: the function is nil", ErrInvalid)
	}
	results, err := askMany[R](ctx, g, tally{vacancyFails: true}, request)
	if err == nil && len(results) == 0 {
		err = fmt.Errorf("%w: the group has no ranks", ErrTooFew)
	}
	return results, err
}

// AskQuorum is like [AskAll], but returns as soon as quorum members have answered without an error, or no longer can. In that case the
// error wraps [ErrTooFew]. The calls that are still open end with context.Canceled, and may run.
func AskQuorum[R any](ctx context.Context, g *Group, quorum int, request any) ([]Result[R], error) {
	if quorum < 1 {
		return nil, errQuorum
	}
	return askMany[R](ctx, g, tally{quorum: quorum}, func(int, int) any { return request })
}

func askMany[R any](ctx context.Context, g *Group, t tally, requestOf func(rank, size int) any) ([]Result[R], error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t.failed = Errors{}
	g.mu.Lock()
	results, finished := make([]Result[R], len(g.ranks)), make(chan int, len(g.ranks))
	ended := g.Err()
	var called []*incarnation
	for i, r := range g.ranks {
		if in := r.callable(); in != nil {
			in.calls++
			called = append(called, in)
			continue
		}
		results[i].Err = r.notLive()
		if r.State != Removed || t.vacancyFails {
			t.add(i, results[i].Err)
		}
	}
	g.mu.Unlock()
	if ended != nil {
		return results, ended
	}
	if t.decided(len(called)) { // too few are live, so none is asked
		cancel()
	}
	unasked := called
	defer func() { // if requestOf panics
		for _, in := range unasked {
			g.mu.Lock()
			in.calls--
			g.mu.Unlock()
		}
	}()
	for _, in := range called {
		request := requestOf(in.rank.Rank, len(results))
		unasked = unasked[1:]
		go func() {
			result := &results[in.rank.Rank]
			result.Reply, result.Err = ask[R](ctx, g, in, request)
			finished <- in.rank.Rank
		}()
	}
	for pending := range slices.Backward(called) {
		i := <-finished
		t.add(i, results[i].Err)
		if t.decided(pending) {
			cancel()
		}
	}
	return results, t.verdict()
}

// ask makes a call that has been counted in in.calls.
func ask[R any](ctx context.Context, g *Group, in *incarnation, request any) (R, error) {
	reply, err := actors.Ask[R](actors.FailFast(ctx), g.node, in.pid, request)
	g.mu.Lock()
	defer g.mu.Unlock()
	in.calls--
	if err == nil {
		in.overdue = time.Time{}
	} else if ctx.Err() != nil && errors.Is(err, rma.ErrOutcomeUnknown) {
		in.overdue = time.Now().Add(overdueFor)
	}
	return reply, err
}

// AskOne calls the live member with the fewest open calls of this group, and one without a working rail only as a last resort. Equally busy
// members take turns. If the call did not run, it tries the next, so it runs at most once. While no member is live it waits for one,
// unless all have failed. Its errors are those of actors.Node.Ask, [ErrNotLive] and [ErrStopped]. It returns actors.ErrOverloaded
// at once, since a second attempt would add to the overload.
func AskOne[R any](ctx context.Context, g *Group, request any) (reply R, err error) {
	for tried := make(map[*incarnation]bool); ; {
		in, changed, hopeless := g.choose(tried)
		gone := classOf(err) == supervision.Path || errors.Is(err, actor.ErrDeadLetter) && !errors.As(err, new(*actors.RefusedError))
		switch {
		case in != nil:
			tried[in] = true
			reply, err = ask[R](ctx, g, in, request)
			ran := err == nil || errors.Is(err, rma.ErrOutcomeUnknown) || errors.As(err, new(*actors.ReplyError))
			if ran || errors.Is(err, actors.ErrOverloaded) || ctx.Err() != nil {
				return reply, err
			}
		case g.Err() != nil:
			return reply, g.Err()
		case err != nil && !gone: // no restart helps
			return reply, err
		case hopeless != nil:
			return reply, hopeless
		case !await(ctx, changed, g.ctx.Done()):
			return reply, fmt.Errorf("%w, nor is any other: %w", ErrNotLive, ctx.Err())
		}
	}
}

// choose counts a call for the least busy member that has not been tried. Without one, hopeless is set if all members have failed.
func (g *Group) choose(tried map[*incarnation]bool) (best *incarnation, changed <-chan struct{}, hopeless error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	least, now, hope := math.MaxInt, time.Now(), g.cfg.Finder != nil
	for i := range g.ranks {
		r := g.ranks[(g.turn+i)%len(g.ranks)]
		hope = hope || r.State != Failed && r.State != Removed
		if hope {
			hopeless = nil
		} else if r.State == Failed {
			hopeless = r.notLive()
		}
		if in := r.callable(); in != nil && !tried[in] {
			load := in.calls
			if now.Before(in.overdue) {
				load++
			}
			if load < least && in.session != nil && in.session.IndependentPaths() == 0 {
				load += math.MaxInt / 2
			}
			if load < least {
				best, least = in, load
			}
		}
	}
	if best != nil {
		best.calls++
		g.turn = best.rank.Rank + 1
	}
	return best, g.changed, hopeless
}
