package inlet

import (
	"slices"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

func TestFootprintCoversAnActorsHooks(t *testing.T) {
	system := actor.NewActorSystem()
	defer system.Shutdown()
	for name, mailbox := range map[string]actor.MailboxProducer{
		"Unbounded": actor.Unbounded(),
		"Inbox":     func() actor.Mailbox { return new(Inbox) },
	} {
		pid := system.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}, actor.WithMailbox(mailbox)))
		process, _ := system.ProcessRegistry.GetLocal(pid.Id)
		p := process.(*actor.ActorProcess)
		r := &Recipient{actor: p, box: protoactor.MailboxOf(p)}
		before := footprintOf(r)

		require.True(t, local.Freeze(p), name)
		hooks, _ := protoactor.Intercept(p, nil)
		after := footprintOf(r)
		at := slices.Index(after[:], address(hooks.Base()))
		require.Positive(t, at, name)
		assert.NotContains(t, after[:at], uintptr(0), "%s: prefetching ends at a zero", name)
		assert.NotContains(t, before, address(hooks.Base()), name)
	}
}
