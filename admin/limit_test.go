package admin

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAConnectionBeyondTheLimitWaitsForAnotherToClose(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	l := limited(inner).(*limitedListener)
	defer func() { require.NoError(t, l.Close()) }()
	accepted := make(chan net.Conn, 1)
	connect := func() {
		client, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = client.Close() })
		go func() {
			conn, _ := l.Accept()
			accepted <- conn
		}()
	}
	var last net.Conn
	for range 128 {
		connect()
		conn := <-accepted
		t.Cleanup(func() { _ = conn.Close() })
		l.exempt(conn.(*limitedConn)) // as after an authorized request
		last = conn
	}
	connect()
	require.Never(t, func() bool { return len(accepted) > 0 }, 2*requestGrace, 10*time.Millisecond)
	require.NoError(t, last.Close())
	require.NoError(t, (<-accepted).Close())
}
