package actors_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// This file tests what orders, counts or ends messages, beside one that is being decoded. docs/internals/flow-control.md has the list.

func TestFenceWaitsForADocumentToAnyActor(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		region, err := s.server.Register(make([]byte, 64), rma.RemoteWrite)
		require.NoError(t, err)
		to, got := received[document](s.server)
		s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(0))
		require.NoError(t, s.client.Put(t.Context(), s.server.Ref(region), 0, []byte{1}))
		require.Empty(t, got)
		require.NoError(t, s.client.Put(t.Context(), s.server.Ref(region), 0, []byte{1}, rma.Fence()))
		require.Len(t, got, 1)
	})
}

func TestStopAndPoisonFollowADocument(t *testing.T) {
	for name, end := range map[string]func(*actor.RootContext, *actor.PID){
		"Stop":   (*actor.RootContext).Stop,
		"Poison": (*actor.RootContext).Poison,
	} {
		withDocuments(t, 2, func(t *testing.T, s *documentSite) {
			to, stopped := received[*actor.Stopped](s.server)
			lost := causes(s.client)
			s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(0))
			end(s.client.System.Root, s.server.PID(to.Id))
			<-stopped
			_, decoded := s.codec.calls()
			require.Len(t, decoded, 1, name)
			require.Empty(t, lost, name)
		})
	}
}

func TestTerminatedFollowsADocument(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		worker := serving(s.server, func(c actor.Context, _ []byte) {
			c.Respond(largeDocument(0))
			c.Stop(c.Self())
		})
		terminated := make(chan struct{})
		s.client.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				c.Watch(worker)
				c.Request(worker, []byte{1})
			case *actor.Terminated:
				close(terminated)
			}
		}))
		<-terminated
		_, decoded := s.codec.calls()
		require.Len(t, decoded, 1)
	})
}

// That is how a grain stops when it moves.
func TestCallThatIsDecodedAfterALocalPoisonHasNotRun(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		to, got := received[document](s.server)
		time.AfterFunc(100*time.Millisecond, func() { s.server.System.Root.Poison(to) })
		requireNotRun(t, errorOf(s.client.Ask(t.Context(), s.server.PID(to.Id), largeDocument(0))), actor.ErrDeadLetter)
		require.Empty(t, got)
	})
}

func TestDrainOfANICDoesNotWaitForADecoder(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		to, got := received[document](s.server)
		s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(0))
		time.Sleep(50 * time.Millisecond)
		require.NoError(t, s.client.Drain(t.Context(), s.Address(0, 0)))
		require.Empty(t, got)
		require.Equal(t, largeDocument(0), <-got)
	})
}
