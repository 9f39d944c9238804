package problems

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/snapshot"
)

func TestAnUnusableStoreIsCriticalAndFailingWorkAWarning(t *testing.T) {
	n := &snapshot.Node{Store: snapshot.Store{InUse: true}}
	assert.Empty(t, Of(n))

	n.Store.Failing, n.Store.Failures = 1, []snapshot.Failure{{Grain: "cart/alice", Error: "no stock"}}
	assert.Equal(t, []snapshot.Problem{{Kind: "failing", Text: "A message or reminder keeps failing at grain cart/alice: no stock"}}, Of(n))

	n.Store.Failing, n.Store.Unusable = 300, "the store is unreachable: refused"
	assert.Equal(t, []snapshot.Problem{
		{Kind: "store", Critical: true, Text: "Durable grains cannot run on this member: the store is unreachable: refused"},
		{Kind: "failing", Text: "300 messages and reminders keep failing, the oldest at grain cart/alice: no stock"},
	}, Of(n))
}
