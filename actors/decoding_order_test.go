package actors_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// A document is a message that is slow to decode, so it spends time between the wire and the mailbox. Whatever orders, counts, waits for
// or ends messages has to allow for that, and needs an entry here. The table of programs in test/nodes/releases checks most entries again.
//
// With a document that has arrived, and is not decoded:
//
//   - later messages: its sender's messages to that actor wait behind it. Others pass (TestLargeMessagesAreDecodedBeforeTheyAreConfirmed,
//     TestShortDocumentPassesLongOnes).
//   - Flush: waits for its decode ack (TestFlushCoversAMessageThatIsBeingDecoded).
//   - a fence: waits for its decode ack, whatever its actor (TestFenceWaitsForADocumentToAnyActor).
//   - a put that notifies its actor: begins after its decode ack; until then, a cancel or the session's end leaves no effect
//     (TestNotificationFollowsOnlyItsActorsEarlierDocuments, TestPutBehindADocumentEndsWithoutEffect).
//   - its sender's Stop or Poison: enters the mailbox after it (TestStopAndPoisonFollowADocument).
//   - anyone else's: can pass it; it is then a dead letter at the receiver, and a call fails as not run
//     (TestCallThatIsDecodedAfterALocalPoisonHasNotRun).
//   - Terminated of the actor that sent it: enters the mailbox after it (TestTerminatedFollowsADocument).
//   - credit: is held until the actor has processed it, so it counts towards MaxMemory
//     (TestDocumentsThatWaitForADecoderStayWithinMaxMemory).
//   - pacing: does not count it (TestDocumentsThatHaveArrivedPaceNoSender).
//   - the drain of a NIC: does not wait, since any rail carries the decode ack (TestDrainOfANICDoesNotWaitForADecoder).
//   - groups: a member is treated like a spawned actor. A broadcast is bytes, which the member's parent decodes in its own turn
//     (TestMemberOfAGroupProcessesTheDocumentsThatHaveArrivedBeforeItStops).
//   - grains: a move poisons the grain locally, so the call fails as not run, and grain.Ask repeats it (the test of a local Poison; none
//     with a real grain).
//   - the receiver's Shutdown, for a call: answers it (TestDrainAnswersTheCallsThatWereWaitingToBeDecoded).
//   - the same, for a spawned actor or its descendant: poisons that actor once it is in the mailbox, or when the step's time is up
//     (TestSpawnedActorProcessesTheDocumentsThatHaveArrivedBeforeItStops, TestDecoderThatHangsDelaysTheStopOfNoOtherSpawnedActor).
//   - the same, otherwise: declines it at the last call, unless its decoder has begun; the sender carries or reports it
//     (TestLeavingNodeDeclinesTheDocumentsThatItHasNotBegun).
//   - the sender's Shutdown: waits for its decode ack, or reports it with an unknown outcome (TestShutdownWaitsForALongQueueOfDocuments,
//     TestShutdownKeepsItsDeadlineWhileItReportsDocuments).
//   - any other end of the session: the receiver frees it, and the sender reports it with an unknown outcome
//     (TestEndedEndpointKeepsNoDocuments, TestDocuments in test/nodes/actorprop).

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
