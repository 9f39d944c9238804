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
