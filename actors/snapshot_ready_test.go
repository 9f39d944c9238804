package actors_test

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/internal/nodeapi"
	"railyard/rail"
	"railyard/snapshot"
)

// heldLeave is a cluster whose leave lasts until the test has probed it.
type heldLeave struct{ during func() }

func (h heldLeave) Leave(context.Context) { h.during() }
func (heldLeave) Close()                  {}

func TestReadyFollowsSetupQuorumAndShutdown(t *testing.T) {
	get := func(n *actors.Node, path string) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.AdminURL()+path, http.NoBody)
		require.NoError(t, err)
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.Status[:4] + string(body)
	}
	n, err := actors.Start(actor.NewActorSystem(), actors.Config{
		Rails: []rail.Binding{{Kind: rail.KindTCP, Address: "127.0.0.1:0"}}, Admin: "127.0.0.1:0", AdminToken: "a token of sixteen characters",
		Setup: func(n *actors.Node) error {
			require.Equal(t, "503 starting\n", get(n, "ready"))
			return nil
		},
	})
	require.NoError(t, err)
	require.Equal(t, "200 ready\n", get(n, "ready"))
	require.Contains(t, get(n, "api/state"), "401 ")

	hooks := nodeapi.Of(n.ActorSystem())
	hooks.SetStatus(snapshot.Cluster{Name: "shop", Quorum: 2, NoQuorum: "10.0.0.1:7400 is silent"})
	require.Equal(t, "503 no quorum\n", get(n, "ready"))
	hooks.SetStatus(snapshot.Cluster{Name: "shop", Quorum: 2, HasQuorum: true})
	require.Equal(t, "200 ready\n", get(n, "ready"))

	hooks.Unmet.Store(true)
	require.Equal(t, "503 a member has not answered\n", get(n, "ready"))

	var leaving string
	require.NoError(t, hooks.Stop.Set(heldLeave{func() { leaving = get(n, "ready") }}))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, n.Shutdown(ctx))
	require.Equal(t, "503 shutting down\n", leaving)
}
