package actors_test

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
)

// Each document takes a second to decode, which is longer than the actor's limit, and four arrive in that time.
func TestActorShedsCallsThatWaitForADecoder(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		const count = 80
		var ran, answered atomic.Int64
		hot := s.server.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(document); ok {
				ran.Add(1)
				c.Respond(nil)
			}
		}, actors.ShedAfter(600*time.Millisecond)))
		var calls sync.WaitGroup
		for range count {
			calls.Go(func() {
				if _, err := s.client.Ask(within(t, 3*time.Second), s.server.PID(hot.GetId()), largeDocument(1)); !errors.Is(err, actors.ErrOverloaded) {
					assert.NoError(t, err)
					answered.Add(1)
				}
			})
			time.Sleep(250 * time.Millisecond)
		}
		calls.Wait()
		require.InDelta(t, count/4, answered.Load(), 2)
		require.Equal(t, ran.Load(), answered.Load())
		require.EqualValues(t, count-answered.Load(), s.server.Snapshot().Actors.Shed)
	})
}

// A caller that is not allowed must not be told to try again later.
func TestCallThatIsNotAllowedIsNotShed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		codec := &documentCodec{testEnded: t.Context().Done()}
		c := actorstest.New(t, 2, actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.Serializers = []actors.Serializer{codec}
			cfg.Authorize = func(actors.Access) error {
				time.Sleep(time.Second) // virtual; it makes the later calls overdue while they wait for the decoder
				return errors.New("no")
			}
		}))
		hot := c.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}, actors.ShedAfter(100*time.Millisecond)))
		var calls sync.WaitGroup
		for range 4 {
			calls.Go(func() {
				_, err := c.Node(0).Ask(within(t, time.Minute), c.Node(1).PID(hot.GetId()), largeDocument(1))
				assert.ErrorIs(t, err, actors.ErrNotAllowed)
			})
		}
		calls.Wait()
		require.Zero(t, c.Node(1).Snapshot().Actors.Shed)
	})
}

func TestIdleActorDoesNotShedCallsBehindOtherActorsDocuments(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		for range runtime.GOMAXPROCS(0) {
			s.client.System.Root.Send(serving(s.server, respond), largeDocument(1))
		}
		time.Sleep(100 * time.Millisecond)
		idle := s.server.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(document); ok {
				c.Respond(nil)
			}
		}, actors.ShedAfter(shedLimit)))
		require.NoError(t, errorOf(s.client.Ask(within(t, time.Minute), s.server.PID(idle.GetId()), largeDocument(1))))
	})
}
