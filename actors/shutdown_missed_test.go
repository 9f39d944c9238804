package actors_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// The client is cut off while the server begins a clean restart. Its error depends on which process it reaches afterwards.
func TestClientThatMissesAShutdownRecovers(t *testing.T) {
	for name, tc := range map[string]struct {
		upload int // bytes that the old process still has to deliver to a third node
		want   error
	}{
		"reaches the old process": {4 << 20, rma.ErrEndpointDown},
		"reaches the new process": {1, rma.ErrPeerRestarted},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 3, actorstest.Links(linkDelay, 0))
				server, client := c.Node(0), c.Node(1)
				_, stale := referred(t, server, 1, readWrite)
				echo := serving(server, respond)
				require.NoError(t, errorOf(client.Ask(t.Context(), echo, []byte{1})))
				time.Sleep(time.Second) // until the reply is acknowledged, or Shutdown would wait for the client
				sink, _ := received[[]byte](c.Node(2))
				c.Limit(2, 0, 100<<10)
				require.NoError(t, server.Send(t.Context(), c.Node(2).PID(sink.Id), make([]byte, tc.upload)))

				c.Partition(1)
				time.AfterFunc(12*time.Second, c.Heal)
				time.Sleep(2 * time.Second) // until both nodes have noticed the outage
				failures := make(chan error, 2)
				go func() { failures <- client.Put(t.Context(), stale, 0, []byte{1}) }()
				go func() { failures <- errorOf(client.Ask(t.Context(), echo, []byte{1})) }()
				require.NoError(t, c.Stop(0))
				successor := c.Restart(0)
				require.ErrorIs(t, <-failures, tc.want)
				require.ErrorIs(t, <-failures, tc.want)

				require.ErrorIs(t, client.Put(t.Context(), stale, 0, []byte{1}), rma.ErrPeerRestarted)
				_, fresh := referred(t, successor, 1, readWrite)
				require.NoError(t, client.Put(t.Context(), fresh, 0, []byte{1}))
			})
		})
	}
}
