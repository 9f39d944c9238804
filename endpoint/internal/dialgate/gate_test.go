package dialgate

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// bench runs attempts of a fixed duration through a Gate, on a fake clock.
type bench struct {
	*Gate
	t       *testing.T
	running *sync.WaitGroup

	mu         sync.Mutex
	now, peak  int
	startOrder []string
}

func onBench(t *testing.T, lag time.Duration, test func(b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		b := &bench{Gate: New(running.Go), t: t, running: &running}
		b.lag = func() time.Duration {
			time.Sleep(lag)
			return lag
		}
		t.Cleanup(running.Wait)
		test(b)
	})
}

// begin queues an attempt, and returns once it waits or runs.
func (b *bench) begin(r Request, takes time.Duration) {
	b.running.Go(func() {
		leave, err := b.Enter(b.t.Context(), r)
		if err != nil {
			return
		}
		defer leave()
		b.count(r.Peer, 1)
		defer b.count(r.Peer, -1)
		select {
		case <-time.After(takes):
		case <-b.t.Context().Done():
		}
	})
	synctest.Wait()
}

func (b *bench) count(peer string, delta int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.now += delta; delta > 0 {
		b.peak, b.startOrder = max(b.peak, b.now), append(b.startOrder, peer)
	}
}

func (b *bench) started() []string {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.startOrder
}

func (b *bench) crowd(c Class, peers int, takes time.Duration) {
	for i := range peers {
		b.begin(Request{Class: c, Peer: fmt.Sprint("dead", i), Heard: time.Now()}, takes)
	}
}

// wait returns how long a request waits for its turn.
func (b *bench) wait(r Request) time.Duration {
	began := time.Now()
	leave, err := b.Enter(b.t.Context(), r)
	require.NoError(b.t, err)
	leave()
	return time.Since(began)
}

func TestAttemptsAreBounded(t *testing.T) {
	onBench(t, 0, func(b *bench) {
		for c := range classes {
			b.crowd(c, 500, time.Hour)
		}
		time.Sleep(time.Minute)
		require.Len(t, b.started(), 768)
	})
}

func TestDeadPeersDoNotDelayANewcomer(t *testing.T) {
	onBench(t, 0, func(b *bench) {
		b.crowd(Urgent, 1500, 3*time.Second)
		b.crowd(Retry, 500, 3*time.Second)
		for range 40 {
			time.Sleep(173 * time.Millisecond)
			require.LessOrEqual(t, b.wait(Request{Class: Urgent, Peer: "live", Heard: time.Now()}), crowdedGap)
			require.LessOrEqual(t, b.wait(Request{Class: Spare, Peer: "live"}), crowdedGap)
		}
	})
}

func TestPeersTakeTurns(t *testing.T) {
	onBench(t, 0, func(b *bench) {
		b.crowd(Retry, limits[Retry]-1, time.Hour)
		for _, peer := range []string{"first", "a", "a", "a", "b", "b", "c"} {
			b.begin(Request{Class: Retry, Peer: peer}, time.Second)
		}
		time.Sleep(time.Minute)
		require.Equal(t, []string{"first", "a", "b", "c", "a", "b", "a"}, b.started()[limits[Retry]-1:])
	})
}

func TestAttemptsAreSpacedAsTheProcessFallsBehind(t *testing.T) {
	for lag, want := range map[time.Duration][2]int{
		100 * time.Microsecond: {100, 100}, 10 * time.Millisecond: {12, 25}, 100 * time.Millisecond: {1, 1},
	} {
		onBench(t, lag, func(b *bench) {
			b.crowd(Urgent, 100, time.Hour)
			time.Sleep(time.Second)
			require.GreaterOrEqual(t, len(b.started()), want[0], "lag %s", lag)
			require.LessOrEqual(t, len(b.started()), want[1], "lag %s", lag)
		})
	}
}

func TestAnOverloadedProcessStillWorksOffItsAttempts(t *testing.T) {
	onBench(t, time.Second, func(b *bench) {
		b.crowd(Urgent, 100, 10*time.Millisecond)
		time.Sleep(time.Second)
		require.Len(t, b.started(), 100)
		require.Equal(t, 1, b.peak)
	})
}

func TestAWaitEndsWithItsContextOrItsPurpose(t *testing.T) {
	onBench(t, 0, func(b *bench) {
		b.crowd(Retry, limits[Retry], time.Hour)
		ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
		defer cancel()
		_, err := b.Enter(ctx, Request{Class: Retry, Peer: "late"})
		require.ErrorIs(t, err, context.DeadlineExceeded)

		connectsAt := time.Now().Add(time.Second)
		time.AfterFunc(time.Second, func() { b.Review("late") })
		require.Equal(t, time.Second, b.wait(Request{Class: Retry, Peer: "late", Moot: func() bool { return !time.Now().Before(connectsAt) }}))
		require.Empty(t, b.queues[Retry].byPeer)
	})
}
