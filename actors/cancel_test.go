package actors

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// cancelableWorker spawns an actor that opts in, works for a second, and answers unless its context has ended. It reports each cause.
func cancelableWorker(n testNode) (*actor.PID, <-chan error) {
	causes := make(chan error, 16)
	pid := n.sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); !ok {
			return
		}
		Await(Cancelable(c), func(ctx context.Context) (any, error) {
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			return nil, context.Cause(ctx)
		}, func(_ any, cause error) {
			causes <- cause
			if cause == nil && c.Sender() != nil {
				c.Respond([]byte{})
			}
		})
	}))
	return n.at(pid.Id), causes
}

func TestOnlyACancelLeavesATraceAtTheHandlersNode(t *testing.T) {
	virtually(t, func(t *testing.T) {
		client, server := node(t), node(t)
		worker, causes := cancelableWorker(server)
		requireEntries := func(want int) {
			t.Helper()
			time.Sleep(time.Second)
			followed, canceled := server.requests.cancels.Len()
			require.Zero(t, followed)
			require.Equal(t, want, canceled)
		}

		ctx, cancel := context.WithCancel(t.Context())
		_, err := client.Ask(ctx, worker, []byte{})
		cancel()
		require.NoError(t, err)
		require.NoError(t, <-causes)
		requireEntries(0)

		ctx, cancel = context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err = client.Ask(ctx, worker, []byte{})
		require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.ErrorIs(t, <-causes, context.DeadlineExceeded)
		requireEntries(0)

		ctx, cancel = context.WithCancel(t.Context())
		time.AfterFunc(500*time.Millisecond, cancel)
		_, err = client.Ask(ctx, worker, []byte{})
		require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.ErrorIs(t, <-causes, ErrCallerCanceled)
		requireEntries(1)

		require.NoError(t, client.Shutdown(t.Context()))
		requireEntries(0)
	})
}

func TestEndOfSessionCancelsAFutureButNoPlainMessage(t *testing.T) {
	virtually(t, func(t *testing.T) {
		client, server := node(t), node(t)
		requested, requestCauses := cancelableWorker(server)
		told, messageCauses := cancelableWorker(server)
		client.sys.Root.RequestFuture(requested, []byte{}, time.Minute)
		client.sys.Root.Send(told, []byte{})
		time.Sleep(100 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_ = client.Shutdown(ctx) // the request is still open
		require.ErrorIs(t, <-requestCauses, rma.ErrEndpointDown)
		require.NoError(t, <-messageCauses)
	})
}

func TestCallIsNotAnsweredByANotificationThatHasNotArrived(t *testing.T) {
	virtually(t, func(t *testing.T) {
		client, server := node(t), node(t)
		region, err := client.Register(make([]byte, 1), rma.RemoteWrite)
		require.NoError(t, err)
		causes := make(chan error, 1)
		pid := server.sys.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				ctx, cancel := Context(Cancelable(c))
				defer cancel()
				require.NoError(t, region.Revoke()) // the put fails, so its notification is not delivered
				require.ErrorIs(t, server.Put(ctx, client.Ref(region), 0, []byte{1}, rma.Notify(c.Sender(), []byte{})), rma.ErrRevoked)
				<-ctx.Done()
				causes <- context.Cause(ctx)
			}
		}))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err = client.Ask(ctx, server.at(pid.Id), []byte{})
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, next(t, causes, "the handler's cause"), ErrCallerCanceled)
	})
}
