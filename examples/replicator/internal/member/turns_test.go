package member

import (
	"sync"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/protoactor"
)

// taken is an actor that notes its turns.
type taken struct {
	mu       sync.Mutex
	list     []any
	failures int
	act      func(message any)
}

func (k *taken) InvokeSystemMessage(message any) { k.InvokeUserMessage(message) }

func (k *taken) InvokeUserMessage(message any) {
	k.mu.Lock()
	k.list = append(k.list, message)
	k.mu.Unlock()
	if k.act != nil {
		k.act(message)
	}
}

func (k *taken) EscalateFailure(any, any) { k.failures++ }

// TestTurnsAreTakenByWhoPosts: at once, and what a turn itself posts comes after it, system messages first.
func TestTurnsAreTakenByWhoPosts(t *testing.T) {
	k, b := &taken{}, new(turns)
	b.PostUserMessage("early")
	assert.Equal(t, 1, b.UserMessageCount(), "there is nobody yet")
	k.act = func(message any) {
		if message == "first" {
			b.PostUserMessage("user")
			b.PostSystemMessage("system")
		}
		if message == "bad" {
			panic(message)
		}
	}
	b.RegisterHandlers(k, nil)
	b.PostSystemMessage("started")
	b.PostUserMessage("first")
	b.PostUserMessage("bad")
	assert.Equal(t, []any{"started", "early", "first", "system", "user", "bad"}, k.list)
	assert.Equal(t, 1, k.failures)
	b.PostSystemMessage(&actor.SuspendMailbox{})
	b.PostUserMessage("later")
	assert.Len(t, k.list, 6)
	b.PostSystemMessage(&actor.ResumeMailbox{})
	assert.Equal(t, "later", k.list[6])
}

// TestNobodyTakesTurnsForEver: who posts is back after mostTurns, while the rest goes on; none is lost, doubled or out of order.
func TestNobodyTakesTurnsForEver(t *testing.T) {
	const all = 10 * mostTurns
	k, b := &taken{}, new(turns)
	posted, ended := make(chan struct{}), make(chan struct{})
	k.act = func(message any) {
		n, _ := message.(int)
		if n == 2*mostTurns {
			<-posted // by then another goroutine takes turns, or this never ends
		}
		if n == all {
			close(ended)
			return
		}
		b.PostUserMessage(n + 1)
	}
	b.RegisterHandlers(k, nil)
	b.PostUserMessage(1)
	close(posted)
	<-ended
	k.mu.Lock()
	defer k.mu.Unlock()
	require.Len(t, k.list, all)
	for i, message := range k.list {
		assert.Equal(t, i+1, message)
	}
}

func TestRailReadersPostDirectly(t *testing.T) {
	require.True(t, protoactor.MailboxOf(actor.NewActorProcess(new(turns))).Prompt)
}
