package admin

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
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
		l.setState(conn.(*limitedConn), connServing) // as during an authorized request
		last = conn
	}
	connect()
	require.Never(t, func() bool { return len(accepted) > 0 }, 2*requestGrace, 10*time.Millisecond)
	require.NoError(t, last.Close())
	require.NoError(t, (<-accepted).Close())
}

type alwaysReady struct{ Drainer }

func (alwaysReady) NotReady() string { return "" }

func TestIdleConnectionsDoNotKeepReadyFromAnswering(t *testing.T) {
	for _, token := range []string{"", "0123456789abcdef-right"} {
		l := newLooked(t, Config{Token: token, Drainer: alwaysReady{}})
		for range 2 * maxConnections { // each stays open, as an HTTP client's does
			conn, err := net.Dial("tcp", l.listener.Addr().String())
			require.NoError(t, err)
			t.Cleanup(func() { _ = conn.Close() })
			require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
			_, err = fmt.Fprintf(conn, "GET /ready HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n", token)
			require.NoError(t, err)
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			require.NoError(t, err)
			_, err = io.Copy(io.Discard, response.Body)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
		}
		status, _, _ := ask(t, http.MethodGet, l.URL()+"ready", "", nil)
		require.Equal(t, http.StatusOK, status)
	}
}

func TestLongBodyDoesNotSetTheLogLevel(t *testing.T) {
	const token, command = "0123456789abcdef-right", `{"level":"debug"}`
	level := zap.NewAtomicLevel()
	l := newLooked(t, Config{Token: token, LogLevel: level})
	put := func(size int) (int, string) {
		status, text, _ := ask(t, http.MethodPut, l.URL()+"log", command+strings.Repeat(" ", size-len(command)),
			func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) })
		return status, text
	}
	status, text := put(maxCommand + 1)
	require.Equal(t, http.StatusBadRequest, status)
	require.Contains(t, text, "the limit is 4096 bytes")
	require.Equal(t, zap.InfoLevel, level.Level())
	status, _ = put(maxCommand)
	require.Equal(t, http.StatusOK, status)
	require.Equal(t, zap.DebugLevel, level.Level())
}
