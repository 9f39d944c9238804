package tcp

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPollingStopsWhereItDoesNotPay(t *testing.T) {
	var p poller
	assert.False(t, p.worth(), "nothing is to come soon")
	p.expect(true)
	defer p.expect(false)
	assert.False(t, p.vain(time.Microsecond, pollFor))
	for _, skipped := range []int{1, 2, 4, 8} {
		require.True(t, p.vain(time.Microsecond, pollFor+1))
		assert.Equal(t, skipped, p.skip)
		for range skipped {
			assert.False(t, p.worth())
		}
	}
	for range 20 {
		p.vain(0, pollFor+1)
	}
	assert.Equal(t, mostSkipped, p.skip)
	p.paid()
	require.True(t, p.vain(0, pollFor+1))
	assert.Equal(t, 1, p.skip, "one look that paid makes it all new")

	p.paid()
	assert.True(t, p.vain(taken+1, taken+1), "others need the processor")
	assert.Equal(t, mostSkipped, p.skip)
}

// sleeps returns how many of 10,000 waits a reader sleeps without polling, if the i-th poll would take fails(i) in vain, or else succeed.
func sleeps(fails func(i int) time.Duration) (n int) {
	var p poller
	for i := range 10_000 {
		switch took := fails(i); {
		case p.skip > 0:
			p.skip--
			n++
		case took == 0:
			p.paid()
		default:
			p.vain(took-pollFor, took)
		}
	}
	return n
}

func TestPollingGoesOnWhileItSavesTime(t *testing.T) {
	// The last `run` of every `period` polls fail.
	pattern := func(period, run int, took time.Duration) func(int) time.Duration {
		return func(i int) time.Duration {
			if i%period < period-run {
				return 0
			}
			return took
		}
	}
	assert.Zero(t, sleeps(pattern(200, 30, pollFor+1)), "runs of failures among many successes")
	assert.Zero(t, sleeps(pattern(500, 1, 2*taken)), "a rare preemption")
	assert.Greater(t, sleeps(pattern(20, 1, 6*taken)), 9500, "a busy CPU")
	assert.Greater(t, sleeps(pattern(10_000, 9000, pollFor+1)), 8700, "the peer has become slow")
}

// pair gives the two ends of a connection, and a look by p at the near one.
func pair(t *testing.T, p *poller, state *atomic.Uint32) (near *net.TCPConn, far net.Conn, look func() bool) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	far, err = net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = far.Close() })
	accepted, err := listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = accepted.Close() })
	near = accepted.(*net.TCPConn)
	raw, err := near.SyscallConn()
	require.NoError(t, err)
	return near, far, func() (seen bool) {
		require.NoError(t, raw.Control(func(fd uintptr) { seen = p.look(fd, func() bool { return state.Load() == over }) }))
		return seen
	}
}

func TestPollingSeesBytesAndTheEnd(t *testing.T) {
	var state atomic.Uint32
	var p poller
	near, far, look := pair(t, &p, &state)
	assert.False(t, look(), "nothing is there")
	assert.Positive(t, p.skip)
	_, err := far.Write([]byte("x"))
	require.NoError(t, err)
	require.Eventually(t, look, 10*time.Second, time.Millisecond)
	assert.Zero(t, p.skip)
	assert.True(t, look(), "it takes nothing")
	_, err = near.Read(make([]byte, 2))
	require.NoError(t, err)
	assert.False(t, look())
	require.NoError(t, far.Close())
	require.Eventually(t, look, 10*time.Second, time.Millisecond, "the end is something to read")
	require.NoError(t, near.CloseWrite())

	state.Store(over)
	assert.False(t, look(), "a connection that is over is not waited for")
}

// TestPollingGivesWay: a look that would find something is left out where others could not be served meanwhile.
func TestPollingGivesWay(t *testing.T) {
	var state atomic.Uint32
	var p poller
	_, far, look := pair(t, &p, &state)
	_, err := far.Write([]byte("x"))
	require.NoError(t, err)
	require.Eventually(t, look, 10*time.Second, time.Millisecond)

	others := make([]poller, runtime.GOMAXPROCS(0)+1)
	for i := range others {
		others[i].expect(true)
		others[i].expect(true)
	}
	assert.False(t, look(), "more wait than there are processors")
	for i := range others {
		others[i].expect(false)
	}
	assert.True(t, look())

	p.woken = time.Now().Add(-2 * breath)
	if runtime.GOMAXPROCS(0) > 1 {
		assert.True(t, look(), "another processor serves the other sockets")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	assert.False(t, look(), "the only processor has not asked for other sockets for long")
	p.woken = time.Time{} // it has slept
	assert.True(t, look())
}

func TestNoPollingKeepsBothEndsFromPolling(t *testing.T) {
	for _, off := range []bool{false, true} {
		near, far := dialed(t, New(Config{NoPolling: off}))
		for _, p := range []*poller{&near.in.poll, &far.in.poll} {
			p.expect(true)
			assert.Equal(t, !off && runtime.NumCPU() > 1, p.worth())
			p.expect(false)
		}
	}
}
