package outbound

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

func TestRoutesEndWithTheirSession(t *testing.T) {
	l := newTestLobby(t, 0)
	o, other := l.connect("node"), l.connect("other")
	l.Link(l.now, l.route("alias"), o)
	old := l.route("node")
	o.Stop(rma.ErrEndpointDown)
	l.Unlink(o)
	require.Equal(t, 1, l.Routes())
	require.Same(t, other, l.route("other").Outbox())
	require.Nil(t, old.to.Load())

	next := l.connect("node")
	p, err := l.Send(l.now, old, message("a", part))
	require.NoError(t, err)
	require.Same(t, next, p.Outbox)
	require.Same(t, next, old.Direct(), "a PID from the old session skips the lobby again")
}

func TestARouteWithMessagesOutlivesItsSession(t *testing.T) {
	l := newTestLobby(t, 0)
	o := l.connect("node")
	o.Stop(rma.ErrEndpointDown)
	r := l.send("node", "a", 0).Resolve
	l.Unlink(o)
	require.False(t, l.Evicted(r))
	require.Len(t, l.GiveUp(r, l.Serial()), 1)
	require.True(t, l.Resolved(l.now, r))
	require.Zero(t, l.Routes())
}
