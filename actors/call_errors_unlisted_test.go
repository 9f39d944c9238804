package actors_test

import (
	"errors"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
)

func TestCallerWarnsOnceOfASentinelThatOnlyTheServerLists(t *testing.T) {
	errBoth, errServer := errors.New("listed on both"), errors.New("listed at the server")
	answers := []error{errBoth, errors.New("listed nowhere"), errServer}
	core, log := observer.New(zap.WarnLevel)
	started := 0
	onCluster(t, 2, func(c *actors.Config) {
		c.Logger = zap.New(core)
		c.Errors = map[string]error{"both": errBoth}
		started++
		if started == 2 {
			c.Errors["server"] = errServer
		}
	}, func(t *testing.T, c *actorstest.Cluster) {
		failing := serving(c.Node(1), func(ctx actor.Context, b []byte) { ctx.Respond(answers[b[0]]) })
		ask := func(answer byte) error {
			_, err := c.Node(0).Ask(t.Context(), failing, []byte{answer})
			require.ErrorContains(t, err, answers[answer].Error())
			return err
		}
		require.ErrorIs(t, ask(0), errBoth)
		require.Error(t, ask(1))
		require.Empty(t, log.All())

		for range 3 {
			require.NotErrorIs(t, ask(2), errServer)
		}
		require.Len(t, log.All(), 1)
		warning := log.All()[0]
		require.Contains(t, warning.Message, "not in this node's Config.Errors")
		require.Equal(t, "server", warning.ContextMap()["name"])
		require.Equal(t, c.Node(1).Address(), warning.ContextMap()["peer"])
	})
}
