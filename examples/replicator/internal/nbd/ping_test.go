package nbd

import (
	"fmt"
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"
)

type pinged struct {
	*scripted
	ping func() error
}

func (d *pinged) UsePing(ping func() error) { d.ping = ping }

// servePinged returns a client whose connection has room for one request, and its device.
func servePinged(t *testing.T, structured bool) (*client, *pinged) {
	d := &pinged{scripted: holding()}
	s, err := New(Config{Requests: 1, Exports: []Export{{Device: d}}})
	require.NoError(t, err)
	listener := bufconn.Listen(4 << 10)
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		if conn, err := listener.Accept(); err == nil {
			s.ServeConn(t.Context(), conn, Session{Device: d})
		}
	}()
	return connected(t, func() (net.Conn, error) { return listener.Dial() }, structured), d
}

// replayed is a connection that returns some bytes once more.
type replayed struct {
	net.Conn
	early []byte
}

func (r *replayed) Read(p []byte) (int, error) {
	if len(r.early) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.early)
	r.early = r.early[n:]
	return n, nil
}

// Each ping arrives at once, and whichever reply follows is well formed.
func TestPingsBeginTheNextReply(t *testing.T) {
	for _, structured := range []bool{false, true} {
		runVirtually(t, fmt.Sprint("structured=", structured), func(t *testing.T) {
			c, d := servePinged(t, structured)
			wire := &replayed{Conn: c.conn}
			c.conn = wire
			after := func(pings int, result error, length int) answer {
				x := d.next(t)
				var early []byte
				for range pings {
					require.NoError(t, d.ping())
					early = append(early, c.bytes(1)...)
				}
				wire.early = early
				x.goOn <- result
				return c.reply(length)
			}
			for pings := range maxPings + 1 {
				c.request(request{command: cmdWrite, cookie: 1, length: 3}, []byte("abc"))
				require.Equal(t, answer{cookie: 1}, after(pings, nil, 0))
				c.request(request{command: cmdRead, cookie: 2, length: 3})
				require.Equal(t, answer{cookie: 2, data: []byte("abc")}, after(pings, nil, 3))
				c.request(request{command: cmdWrite, cookie: 3, length: 3}, []byte("def"))
				require.Equal(t, codePermission, after(pings, syscall.EPERM, 0).result)
			}
		})
	}
}

// Once the pings are used up, only a reader that is not held up can see the end of the connection.
func TestPingsRunOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d := servePinged(t, false)
		c.request(request{command: cmdWrite, cookie: 1, length: 1}, []byte{1})
		x := d.next(t)
		for range maxPings + 1 {
			require.NoError(t, d.ping())
		}
		c.request(request{command: cmdWrite, cookie: 2, length: 1}, []byte{2})
		synctest.Wait()
		require.ErrorIs(t, d.ping(), errNoPing)
		x.goOn <- nil
		require.Equal(t, answer{cookie: 1}, c.reply(0))
		x = d.next(t)
		require.NoError(t, d.ping())
		x.goOn <- nil
		require.Equal(t, answer{cookie: 2}, c.reply(0))
	})
}
