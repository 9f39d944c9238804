//go:build fakehca

package fakehca

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// A port has crowd connections, and tests at most testsPerPort of them for silence.
const crowd, testsPerPort = 24, 16

// idleLink sends nothing, and supports tests of silence.
type idleLink struct{ buffer [64]byte }

func (*idleLink) Fill(*rma.Gather) bool        { return false }
func (*idleLink) Wrote(*rma.Gather, int) error { return nil }
func (*idleLink) Got(*rma.Scatter, int) error  { return nil }
func (*idleLink) TestsHCAs() bool              { return true }

func (l *idleLink) Want(s *rma.Scatter) error {
	s.First = l.buffer[:]
	return nil
}

// crowdedPort connects device 0 to device 1 many times, and returns the ends on device 1 once all are ready for tests.
func crowdedPort(t *testing.T) []rail.Conn {
	hub, peers := verbs.New(verbs.Config{}), verbs.New(verbs.Config{})
	listener, err := hub.Listen(t.Context(), rail.Binding{Kind: hub.Name(), Address: "127.77.1.1:0"})
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	var conns []rail.Conn
	for range crowd {
		near, err := peers.Dial(deadline(t), "127.77.0.1", listener.Addr())
		require.NoError(t, err)
		t.Cleanup(near.Close)
		far := acceptFrom(t, listener, near.LocalAddr())
		near.Run(new(idleLink), func(error) {})
		far.Run(new(idleLink), func(error) {})
		written := device(0).since("written_bytes")
		eventually(t, "the connection is ready for tests", func() bool {
			far.(rail.HCATester).TestHCA()
			return written() > 0
		})
		conns = append(conns, far)
	}
	return conns
}

// acceptFrom skips the spare connections that a slow Dial leaves behind.
func acceptFrom(t *testing.T, listener rail.Listener, address string) rail.Conn {
	for {
		conn, err := listener.Accept()
		require.NoError(t, err)
		t.Cleanup(conn.Close)
		if conn.RemoteAddr() == address {
			return conn
		}
	}
}

// expectSilent tests the connections until want of them have reported silence, and then gives the others time to do so too.
func expectSilent(t *testing.T, conns []rail.Conn, want int) (silent, waiting []rail.Conn) {
	t.Helper()
	waiting = slices.Clone(conns)
	poll := func() bool {
		waiting = slices.DeleteFunc(waiting, func(conn rail.Conn) bool {
			silence, _ := conn.(rail.HCATester).TestHCA()
			if silence > 0 {
				silent = append(silent, conn)
			}
			return silence > 0
		})
		return len(silent) >= want
	}
	eventually(t, "enough connections report silence", poll)
	for range 100 {
		time.Sleep(time.Millisecond)
		poll()
	}
	require.Equal(t, want, len(silent), "the number of connections that report silence")
	return silent, waiting
}

// The hung device's own requests never time out, so the result does not depend on the machine's speed.
func TestAPortTestsOnlySomeConnectionsAtOnce(t *testing.T) {
	t.Run("a teardown keeps its turn until it ends", func(t *testing.T) {
		conns := crowdedPort(t)
		device(1).set(t, "nic_hung", 1)
		resumeFirmware := device(1).set(t, "firmware_hung", 1)
		silent, waiting := expectSilent(t, conns, testsPerPort)
		for _, conn := range silent {
			conn.Kill()
		}
		expectSilent(t, waiting, 0)
		resumeFirmware()
		expectSilent(t, waiting, crowd-testsPerPort)
	})
	t.Run("a completion frees a turn", func(t *testing.T) {
		conns := crowdedPort(t)
		resume := device(1).set(t, "nic_hung", 1)
		_, waiting := expectSilent(t, conns, testsPerPort)
		written := device(0).since("written_bytes")
		resume()
		eventually(t, "the write of each test has landed", func() bool { return written() >= crowd*8 })
		device(1).set(t, "nic_hung", 1)
		expectSilent(t, waiting, crowd-testsPerPort)
	})
}
