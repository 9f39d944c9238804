//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

// nowhere is a port of a device that no host has: what needs no card works with it all the same.
var nowhere = path{port: Port{Device: "nosuch9", Port: 1, Active: true, Ethernet: true}}

// ends are two connections over loopback, before Run; what the acceptor's listener says first comes from the test.
func ends(t *testing.T, says string) (dialer, acceptor rail.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	far, err := l.Accept()
	require.NoError(t, err)
	_, err = far.Write([]byte(says))
	require.NoError(t, err)
	k := New(Config{})
	dialer, acceptor = k.carry(near.(*net.TCPConn), nowhere, true), k.carry(far.(*net.TCPConn), nowhere, false)
	t.Cleanup(dialer.Close)
	t.Cleanup(acceptor.Close)
	return dialer, acceptor
}

func TestTheGreetingIsNoPartOfTheHandshake(t *testing.T) {
	dialer, acceptor := ends(t, greeting)
	_, err := acceptor.Write([]byte("hello"))
	require.NoError(t, err)
	b := make([]byte, 5)
	_, err = io.ReadFull(dialer, b)
	require.NoError(t, err)
	assert.Equal(t, "hello", string(b))
	_, err = dialer.Write([]byte("again"))
	require.NoError(t, err)
	_, err = io.ReadFull(acceptor, b)
	require.NoError(t, err)
	assert.Equal(t, "again", string(b))
}

func TestAnotherKindIsToldApart(t *testing.T) {
	for _, says := range []string{"v", "verbs/2\n", "\x01\x00\x00\x00\x00\x00\x00\x00\x00"} {
		dialer, acceptor := ends(t, says)
		acceptor.Kill() // so that a short one ends
		require.NoError(t, dialer.SetDeadline(time.Now().Add(10*time.Second)))
		_, err := dialer.Read(make([]byte, 1))
		require.Error(t, err)
		if len(says) >= len(greeting) {
			require.ErrorIs(t, err, ErrOtherKind)
		}
	}
}

type noLink struct{ rail.Link }

func (noLink) Fill(*rma.Gather) bool { return false }

// TestRunWithoutACard: what is missing is told by lost, once, and the peer learns that the rail has ended.
func TestRunWithoutACard(t *testing.T) {
	dialer, acceptor := ends(t, greeting)
	told := make(chan error, 2)
	acceptor.Run(noLink{}, func(err error) { told <- err })
	acceptor.Kick()
	acceptor.WriteNow()
	require.ErrorIs(t, <-told, ErrNoDevice)
	_, err := io.ReadAll(dialer)
	assert.NoError(t, ignoreReset(err))
	acceptor.Close()
	assert.Empty(t, told)
	_, err = acceptor.(rail.OneSided).Expose(nil)
	require.ErrorIs(t, err, ErrClosed)
	require.ErrorIs(t, acceptor.(rail.OneSided).Spend(), ErrClosed)
}

// ignoreReset: the end of a connection may be a reset.
func ignoreReset(err error) error {
	var op *net.OpError
	if err == nil || errors.As(err, &op) {
		return nil
	}
	return err
}

func TestKillBeforeRun(t *testing.T) {
	dialer, acceptor := ends(t, greeting)
	dialer.Kill()
	dialer.Run(noLink{}, func(error) { t.Error("lost was called") })
	dialer.Close()
	_, err := io.ReadAll(acceptor)
	assert.NoError(t, ignoreReset(err))
}

func TestRecords(t *testing.T) {
	r := Remote{Queue: 0xabcdef, Packet: 0x123456, LID: 7, GID: GID{10: 0xff, 11: 0xff, 12: 10, 15: 1}, MTU: 5, Initiates: 16, Answers: 1,
		Global: true}
	b := record(r)
	require.Len(t, b, recordSize)
	got, err := parseRecord(b)
	require.NoError(t, err)
	assert.Equal(t, r, got)
	for at, c := range map[int]byte{0: 'x', 11: 1, 15: 1, 20: 6, 40: 1, 44: 1, recordSize - 1: 1} {
		bad := append([]byte(nil), b...)
		bad[at] = c
		_, err := parseRecord(bad)
		require.ErrorIs(t, err, ErrWireUp, "byte %d", at)
	}
	_, err = parseRecord(make([]byte, recordSize))
	require.ErrorIs(t, err, ErrWireUp)
}

// Both ends agree on who has how many reads under way; an end that says nothing of them has none.
func TestReadsAreAgreedOn(t *testing.T) {
	a, b := Remote{Initiates: 16, Answers: 4}, Remote{Initiates: 2, Answers: 8}
	ours, theirs := a.Reads(b)
	assert.Equal(t, [2]uint8{8, 2}, [2]uint8{ours, theirs})
	ours, theirs = b.Reads(a)
	assert.Equal(t, [2]uint8{2, 8}, [2]uint8{ours, theirs})
	ours, theirs = a.Reads(Remote{})
	assert.Zero(t, ours+theirs)
}

func TestFailuresAreClassed(t *testing.T) {
	require.ErrorIs(t, &StatusError{Status: RemoteAccess}, rma.ErrAccess)
	require.NotErrorIs(t, &StatusError{Status: Flushed}, rma.ErrAccess)
	require.ErrorIs(t, &StatusError{Status: RetriesOver}, syscall.ETIMEDOUT)
}

// Credits, without a card: what is posted is held.
func TestTheReserveIsLeftForCredits(t *testing.T) {
	var o outbound
	o.init()
	for range receives - reserve {
		require.Positive(t, o.room())
		require.NoError(t, o.send(o.take(), headerSize+1, false))
	}
	require.Zero(t, o.room())
	require.True(t, o.await(1), "there is nothing")
	o.posted = receives + receives/2
	require.NoError(t, o.tell())
	assert.EqualValues(t, receives-reserve+1, o.sent, "half of the receives are posted anew: that is told although data may not go")
	o.granted++
	assert.False(t, o.due(), "the reserve is not for data")
	o.granted += reserve
	assert.True(t, o.due())
	assert.False(t, o.due(), "once")
	require.Len(t, o.held, int(o.sent))
	for _, p := range o.held {
		o.flying = append(o.flying, p.flight)
		_, err := o.landed()
		require.NoError(t, err)
	}
	assert.Equal(t, slots, len(o.free))
	_, err := o.landed()
	require.Error(t, err, "nothing is posted")
}
