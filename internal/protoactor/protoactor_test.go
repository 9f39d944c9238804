package protoactor

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/stretchr/testify/require"
)

type wrappedMailbox struct{ actor.Mailbox }

func TestPrivateFieldsAreFound(t *testing.T) {
	require.NoError(t, Check())
	box := actor.Unbounded()()
	require.NotNil(t, MailboxOf(actor.NewActorProcess(box)).status, "protoactor's mailbox shows its status")
	require.Same(t, box, MailboxOf(actor.NewActorProcess(box)).Box)
	require.Nil(t, MailboxOf(actor.NewActorProcess(&wrappedMailbox{box})).status)
}

func TestNextIDUsesTheSystemsSequence(t *testing.T) {
	system := actor.NewActorSystem()
	before := system.ProcessRegistry.SequenceID
	require.NotEqual(t, NextID(system), NextID(system))
	require.Equal(t, before+2, system.ProcessRegistry.SequenceID)
}

func TestJSONIsProtoactorsOwnType(t *testing.T) {
	m := NewJSON("shop.Order", `{"n":1}`)
	encoded, encodedName, err := remote.Serialize(m, 1)
	require.NoError(t, err)
	name, text, ok := AsJSON(m)
	require.True(t, ok)
	require.Equal(t, []string{"shop.Order", `{"n":1}`, "shop.Order", `{"n":1}`}, []string{name, text, encodedName, string(encoded)})
	_, _, ok = AsJSON(&actor.PID{})
	require.False(t, ok)
}
