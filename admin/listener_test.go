package admin

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestClientsWithoutTheTokenCannotOccupyAllConnections(t *testing.T) {
	const token = "0123456789abcdef-right"
	l := newLooked(t, Config{Token: token})
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", l.listener.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
		return conn
	}
	get := func(conn net.Conn, token string) int {
		_, err := fmt.Fprintf(conn, "GET /api/state HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer %s\r\n\r\n", token)
		require.NoError(t, err)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		require.NoError(t, err)
		return response.StatusCode
	}

	oldest := dial()
	require.Equal(t, http.StatusOK, get(oldest, token))
	for range 2 * maxConnections { // each stays open, as an HTTP client's does
		require.Equal(t, http.StatusUnauthorized, get(dial(), "an old token"))
	}
	require.Equal(t, http.StatusOK, get(dial(), token))
	require.Equal(t, http.StatusOK, get(oldest, token), "an authorized connection is not evicted")
}
