package membership

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/internal/nodeapi"
	"railyard/rail"
)

func TestStreamIsClosedIfItsLabelCannotBeWritten(t *testing.T) {
	start := func() *actors.Node {
		n, err := actors.Start(actors.NewSystem(), actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
		require.NoError(t, err)
		t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
		return n
	}
	member, leaver := start(), start()
	_, err := leaver.Listen(nodeapi.MembersID)
	require.NoError(t, err)
	conn, err := (&transport{ctx: t.Context(), node: member}).DialAddressTimeout(memberlist.Address{Name: leaver.Address()}, time.Minute)
	require.NoError(t, err)

	require.NoError(t, leaver.Shutdown(t.Context()))
	_, err = io.ReadAll(conn)
	require.Error(t, err)
	require.Error(t, memberlist.AddLabelHeaderToStream(conn, "shop"))
	require.ErrorIs(t, conn.Close(), net.ErrClosed)
}
