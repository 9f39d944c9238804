package tcp

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/rail"
)

func TestDSCPMarksDialedAndAcceptedSockets(t *testing.T) {
	k := New(Config{})
	listen := func(dscp uint8) rail.Listener {
		l, err := k.Listen(t.Context(), rail.TCP("127.0.0.1:0", rail.WithFabric(rail.Fabric{DSCP: dscp})))
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	near, far := listen(26), listen(46)
	dialed, err := k.Dial(t.Context(), near.Addr(), far.Addr())
	require.NoError(t, err)
	defer dialed.Close()
	accepted, err := far.Accept()
	require.NoError(t, err)
	defer accepted.Close()
	for dscp, c := range map[int]rail.Conn{26: dialed, 46: accepted} {
		var tos int
		require.NoError(t, c.(*Conn).raw.Control(func(fd uintptr) { tos, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TOS) }))
		require.NoError(t, err)
		require.Equal(t, dscp, tos>>2)
	}
}
