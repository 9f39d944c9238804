package stream

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail/splice"
	"railyard/rma"
)

func TestOnlyASuccessfulPutLeavesItsPagesForReuse(t *testing.T) {
	for _, outcome := range []error{nil, rma.ErrRevoked, rma.Unknown(rma.ErrEndpointDown)} {
		var usage splice.Usage
		s := &stream{peer: stalledRails{}, shared: &shared{pages: splice.NewPool(&usage)}, failed: ErrStreamReset, writeBy: newDeadline()}
		s.bulk.splices = true
		put := ringPut{rma.NewOp(rma.OpConfig{Kind: rma.PutOp}), s.copyToSource([]byte{1}, maxPut)}
		if !splice.Owns(*put.buffer) {
			t.Skip(usage.Obstacle())
		}
		defer s.freeSource(s.copyToSource(nil, maxPut), nil) // keeps the page mapped
		reused := func() bool {
			next := s.copyToSource([]byte{2}, maxPut)
			defer s.freeSource(next, nil)
			return (*put.buffer)[0] != 1
		}
		s.puts = []ringPut{put}
		require.False(t, s.reap())
		require.False(t, reused(), "the put is in flight, although its stream has been reset")
		put.op.Complete(outcome)
		require.True(t, s.reap())
		require.Equal(t, outcome == nil, reused(), "after %v", outcome)
	}
}
