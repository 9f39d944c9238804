package faultproxy

import (
	"errors"
	"net"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDisconnectFromUnixTarget(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", path)
	require.NoError(t, err)
	defer l.Close()
	proxy, err := Listen(Config{Address: "127.0.0.1:0", Target: "unix:" + path})
	require.NoError(t, err)
	defer proxy.Close()
	for range 2 {
		near, err := net.Dial("tcp", proxy.Addr())
		require.NoError(t, err)
		far, err := l.Accept()
		require.NoError(t, err)
		_, err = far.Write([]byte{1})
		require.NoError(t, err)
		_, err = near.Read(make([]byte, 1))
		require.NoError(t, err)
		proxy.Disconnect()
		_, err = near.Read(make([]byte, 1))
		require.ErrorIs(t, err, syscall.ECONNRESET)
		require.NoError(t, errors.Join(near.Close(), far.Close()))
	}
}
