package actors_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// Each address has the peer's in it, so a connection to that must not count as one for the PID.
func TestCallToAMalformedAddressEndsWithItsContext(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2)
		peer := c.Node(1).Address()
		for _, address := range []string{peer + "\n", " " + peer, peer + "," + peer, peer + ",", peer + ", absent:1"} {
			_, err := c.Node(0).Ask(within(t, time.Second), actor.NewPID(address, "any"), []byte{})
			require.ErrorIs(t, err, rma.ErrNoRoute, "%q", address)
			require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		}
	})
}

func TestFailFastContextPrintsItsParents(t *testing.T) {
	require.Regexp(t, `^context.Background.WithValue\(`, fmt.Sprint(actors.FailFast(context.Background())))
}

func TestErrorOfABadAddressNamesItsCause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2)
		node, peer := c.Node(0), c.Node(1).Address()

		_, err := node.Connect(t.Context(), "")
		require.EqualError(t, err, "connect: the address is empty")
		require.ErrorIs(t, err, endpoint.ErrOwnAddress)

		_, err = node.Connect(t.Context(), peer+",")
		require.EqualError(t, err, "connect to "+peer+`,: "" is not of the form "host:port"`)
		require.ErrorIs(t, err, endpoint.ErrConfig)

		err = node.AddPeer(peer, "")
		require.EqualError(t, err, `"" is not of the form "host:port"`)
		require.ErrorIs(t, err, actors.ErrConfig)
	})
}
