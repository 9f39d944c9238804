package endpoint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/bubble"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// This file runs nodes in a testing/synctest bubble. Its fake clock makes minutes of outage free and times exact, and any leaked
// goroutine fails the test.

// virtually runs a test in a synctest bubble.
func virtually(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		// Periodic timers would keep the fake clock running forever in a test that hangs.
		dog := time.AfterFunc(24*time.Hour, func() { panic("the test waits for what does not come") })
		t.Cleanup(func() {
			pass(2 * time.Second) // let protoactor's dead-letter throttle goroutine exit
			dog.Stop()
		})
		test(t)
	})
}

// inBubble reports whether the clock is synctest's, which starts in 2000.
func inBubble() bool { return time.Now().Year() == 2000 }

// defaultPause returns the pause after each step of a load. Without one, a load would stop virtual time.
func defaultPause() time.Duration {
	if inBubble() {
		return 5 * time.Millisecond
	}
	return breath
}

// virtualBed is newBed for use inside virtually.
func virtualBed(t *testing.T, spec bedSpec) *bed {
	t.Helper()
	bd := newBed(t, railtest.KindPipe, spec)
	synctest.Wait() // for the events and first heartbeats
	return bd
}

// noLinks is a link source that reports nothing. The real one reads a netlink socket, which would keep the fake clock from advancing.
func noLinks(ctx context.Context, _ func(rail.LinkState)) error {
	<-ctx.Done()
	return nil
}

// pass advances the fake clock, and waits until all goroutines are idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// chores is a set of operations whose completions are counted. Some are started by method calls, and some by messages from an actor.
type chores struct {
	t       testing.TB
	from    *peer
	handles []*rma.Op
	asker   *actor.PID
	asked   uint64

	mu   sync.Mutex
	done map[uint64][]error
}

func newChores(t testing.TB, from *peer) *chores {
	c := &chores{t: t, from: from, done: make(map[uint64][]error)}
	c.asker = from.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if d, ok := ctx.Message().(*rma.Done); ok {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.done[d.ID] = append(c.done[d.ID], d.Err)
		}
	}))
	t.Cleanup(func() { _ = from.system.Root.StopFuture(c.asker).Wait() })
	return c
}

// add starts puts, gets and flushes of mixed sizes, both by call and by message.
func (c *chores) add(e *Endpoint, to *peer, n int) {
	for i := range n {
		size := 1 + i*97<<10
		write, read := to.register(c.t, size, rma.RemoteWrite), to.register(c.t, size, rma.RemoteRead)
		c.handles = append(c.handles, e.StartPut(write.Key(), 0, make([]byte, size)),
			e.StartGet(read.Key(), 0, make([]byte, size)), &e.start(&rma.OpConfig{Kind: rma.FlushOp}).Op)
		other := to.register(c.t, size, rma.RemoteWrite) // a separate region, because overlapping puts have no defined order
		c.ask(e, func(id uint64) any { return &rma.Put{ID: id, Key: other.Key(), Data: make([]byte, size)} })
		c.ask(e, func(id uint64) any { return rma.Get{ID: id, Key: read.Key(), Dst: make([]byte, size)} })
		c.ask(e, func(id uint64) any { return rma.Flush{ID: id} })
	}
}

func (c *chores) ask(e *Endpoint, message func(id uint64) any) {
	c.asked++
	e.root.RequestWithCustomSender(e.PID(), message(c.asked), c.asker)
}

// outcomes returns each operation's result. It fails the test unless each has completed exactly once.
func (c *chores) outcomes() []error {
	c.t.Helper()
	synctest.Wait()
	var list []error
	for i, op := range c.handles {
		require.True(c.t, op.Finished(), "operation %d of %d is still open", i, len(c.handles))
		list = append(list, op.Err())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := uint64(1); id <= c.asked; id++ {
		require.Len(c.t, c.done[id], 1, "answers to operation %d of %d", id, c.asked)
		list = append(list, c.done[id][0])
	}
	return list
}

// requireSuccess requires that every operation has succeeded.
func (c *chores) requireSuccess() {
	c.t.Helper()
	for i, err := range c.outcomes() {
		require.NoError(c.t, err, "operation %d", i)
	}
}

// requireFailure requires that at least one operation has failed, and that every failure matches reason.
func (c *chores) requireFailure(reason error) {
	c.t.Helper()
	n := 0
	for i, err := range c.outcomes() {
		if err != nil {
			require.ErrorIs(c.t, err, reason, "operation %d", i)
			n++
		}
	}
	require.NotZero(c.t, n, "everything went well")
}

// timeShutdown shuts a node down and returns how long that took. It fails the test if that exceeds limit plus the time for a goodbye.
func (p *peer) timeShutdown(t testing.TB, limit time.Duration) (time.Duration, error) {
	t.Helper()
	ctx, done := context.WithTimeout(context.Background(), limit)
	defer done()
	start := time.Now()
	err := p.Shutdown(ctx)
	took := time.Since(start)
	require.LessOrEqual(t, took, limit+goodbyeTimeout+10*time.Millisecond)
	return took, err
}

// requirePairedRailEvents checks a node's rail events: a generation goes down at most once, and only after it was up.
func (p *peer) requirePairedRailEvents(t testing.TB) {
	t.Helper()
	ups, downs := make(map[string]int), make(map[string]int)
	name := func(ev rail.Event) string {
		return fmt.Sprintf("%s rail %d generation %d", ev.Peer, ev.Rail, ev.Generation)
	}
	for _, kind := range []rail.EventKind{rail.RailUp, rail.RailRejoined} {
		for _, ev := range p.events.of(kind) {
			ups[name(ev)]++ // a second RailUp marks the end of probation
		}
	}
	for _, ev := range p.events.of(rail.RailDown) {
		downs[name(ev)]++
		require.NotZero(t, ups[name(ev)], "%s went down and was never up", name(ev))
		require.Equal(t, 1, downs[name(ev)], "downs of %s", name(ev))
	}
}

// isOneOf reports whether err matches any error in the list.
func isOneOf(err error, list ...error) bool {
	for _, e := range list {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
