package protoactor_test

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/internal/protoactor"
)

// neverRuns is a dispatcher that leaves the messages in the mailbox.
type neverRuns struct{}

func (neverRuns) Schedule(func()) {}
func (neverRuns) Throughput() int { return 1 }

func TestHasDroppedFollowsTheFirstDrop(t *testing.T) {
	box := actor.BoundedDropping(4)()
	box.RegisterHandlers(nil, neverRuns{})
	m := protoactor.MailboxOf(actor.NewActorProcess(box))
	for range m.Capacity() {
		box.PostUserMessage("job")
		require.False(t, m.HasDropped())
	}
	box.PostUserMessage("job")
	require.True(t, m.HasDropped())
}
