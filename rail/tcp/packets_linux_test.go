package tcp

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/internal/support/testenv"
)

func TestAHostWhoseProcessDoesNotReadOwesNoAcknowledgement(t *testing.T) {
	testenv.SkipIfEmulated(t, "TCP_INFO returns only four bytes")
	_, c := rawPair(t, New(Config{}))
	block := make([]byte, 1<<20)
	require.Eventually(t, func() bool {
		_ = c.SetDeadline(time.Now().Add(50 * time.Millisecond))
		_, err := c.Write(block)
		total, awaited, ok := c.Acknowledged()
		return errors.Is(err, os.ErrDeadlineExceeded) && ok && total > 1 && !awaited
	}, patience, time.Millisecond)
}

func TestUnreadLastsUntilTheRead(t *testing.T) {
	peer, c := rawPair(t, New(Config{}))
	_, err := peer.Write([]byte{1})
	require.NoError(t, err)
	require.Eventually(t, c.Unread, patience, time.Millisecond)
	_, err = c.Read(make([]byte, 1))
	require.NoError(t, err)
	require.False(t, c.Unread())
}

func TestAHostThatReceivesNothingOwesAnAcknowledgement(t *testing.T) {
	testenv.SkipIfEmulated(t, "TCP_INFO returns only four bytes")
	peer, c := rawPair(t, New(Config{}))
	raw, err := peer.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) { // drops our packets, whose TTL is lower
		require.NoError(t, unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255))
	}))
	_, err = c.Write([]byte("lost"))
	require.NoError(t, err)
	require.Never(t, func() bool {
		_, awaited, ok := c.Acknowledged()
		return ok && !awaited
	}, 100*time.Millisecond, 10*time.Millisecond)
}

func TestAnEmptyTCPInfoSaysNothingAboutThePath(t *testing.T) {
	for _, info := range []unix.TCPInfo{{}, {State: unix.BPF_TCP_ESTABLISHED, Rtt: 100, Snd_cwnd: 10}} {
		_, _, ok := acknowledged(&info)
		require.False(t, ok, "%+v", info)
	}
}
