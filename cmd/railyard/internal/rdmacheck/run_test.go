package rdmacheck

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rail"
)

var loopback = []rail.Binding{rail.TCP("127.0.0.1:0")}

func serving(t *testing.T, rails ...rail.Binding) *actors.Node {
	node, err := actors.Start(actor.NewActorSystem(), actors.Config{Rails: rails, Health: patient, Insecure: true})
	require.NoError(t, err)
	stop, err := Serve(node, rails)
	require.NoError(t, err)
	t.Cleanup(func() {
		stop()
		require.NoError(t, node.Shutdown(context.Background()))
	})
	return node
}

func TestTCPKeepsTheGuaranteesButDoesNotPassForRDMA(t *testing.T) {
	var out strings.Builder
	err := Run(t.Context(), Options{To: serving(t, loopback...).Address(), Rails: loopback, Rounds: 5, Time: time.Millisecond}, &out)
	require.ErrorIs(t, err, ErrFailed)
	for _, line := range []string{"FAIL  rails", "ok    data", "ok    put", "ok    get", "ok    cancel", "ok    revoke", "FAIL  one-sided",
		"FAIL  pool", "ok    release", "FAIL  stop ", "FAIL  fence", "FAIL  stopped peer", "ok    peer library   none is in use"} {
		require.Contains(t, out.String(), line)
	}
}

func TestALateByteIsSeen(t *testing.T) {
	c := &checker{To: serving(t, loopback...).Address(), node: serving(t, loopback...)}
	require.NoError(t, c.connect(t.Context()))
	defer c.control.Close()
	require.NoError(t, c.untouched())
	require.NoError(t, c.peer.Put(t.Context(), c.key, 2*half-1, []byte{payload}))
	require.ErrorContains(t, c.untouched(), "1 late bytes")
}
