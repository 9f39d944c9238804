package perf

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// An operation that takes its time, as one on a rail that has become slow, keeps no other from being started.
func TestAWindowGoesOnBesideASlowOperation(t *testing.T) {
	over := make(chan struct{})
	b := &bench{o: &Options{Window: 4}, over: over}
	b.phase.Store(measuring)
	slow := rma.NewOp(rma.OpConfig{Kind: rma.PutOp})
	b.window(b.tally(), func(ctx context.Context, i int) error {
		if i == 0 && b.next.Add(1) == 1 {
			return slow.Wait(ctx)
		}
		return nil
	})
	// The sender of the slow one may be the last to get a processor.
	require.Eventually(t, func() bool { return b.next.Load() > 0 && b.live.Load() > 1000 }, 20*time.Second, time.Millisecond)
	require.False(t, slow.Finished())
	b.phase.Store(resting)
	slow.Complete(nil)
	b.senders.Wait()
	require.Less(t, b.tallies[0].ops, b.live.Load(), "the slow one ended after the measured time")
}
