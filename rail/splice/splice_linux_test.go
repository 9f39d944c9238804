package splice

import (
	"bytes"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// withPool runs a test in virtual time, and then expects all pages and pipes to be given back.
func withPool(t *testing.T, test func(*testing.T, *Pool)) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(new(Usage))
		defer func() {
			time.Sleep(2*trimEvery + 1) // virtual
			require.Zero(t, p.usage.Mapped.Load())
			require.Empty(t, process.pipes.idle)
		}()
		test(t, p)
	})
}

func filled(t *testing.T, p *Pool, value byte) []byte {
	b := p.Get()
	if b == nil {
		t.Skip(p.usage.Obstacle())
	}
	return append(b, bytes.Repeat([]byte{value}, BufferSize)...)
}

// socket is a TCP connection on loopback that holds much less than a buffer.
type socket struct {
	from syscall.RawConn
	to   net.Conn
}

func newSocket(t *testing.T) socket {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	from, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	require.NoError(t, from.SetWriteBuffer(50_000))
	to, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	raw, err := from.SyscallConn()
	require.NoError(t, err)
	return socket{raw, to}
}

func (s socket) send(t *testing.T, b []byte) (n int, errno unix.Errno) {
	require.NoError(t, s.from.Control(func(fd uintptr) { n, errno = Send(fd, b) }))
	return n, errno
}

func (s socket) expect(t *testing.T, n int, value byte) {
	if err := process.pipes.refusal(); err != nil {
		t.Skip(err)
	}
	require.Positive(t, n)
	got := make([]byte, n)
	_, err := io.ReadFull(s.to, got)
	require.NoError(t, err)
	require.Equal(t, n, bytes.Count(got, []byte{value}))
}

func TestASocketKeepsWhatItWasGiven(t *testing.T) {
	for name, successor := range map[string]func(*Pool, []byte) *Pool{
		"after Discard": func(p *Pool, b []byte) *Pool {
			p.Discard(b)
			return p
		},
		"beside another session": func(p *Pool, b []byte) *Pool {
			p.Recycle(b)
			return NewPool(p.usage)
		},
		"when its page moves to another session": func(p *Pool, b []byte) *Pool {
			p.Recycle(b)
			time.Sleep(3 * trimEvery) // virtual
			return NewPool(p.usage)
		},
	} {
		t.Run(name, func(t *testing.T) {
			first, second := newSocket(t), newSocket(t)
			withPool(t, func(t *testing.T, p *Pool) {
				b := filled(t, p, 1)
				n, _ := first.send(t, b)
				require.Less(t, n, len(b), "the rest must be dropped from the pipe")
				p = successor(p, b)
				b = filled(t, p, 2)
				defer p.Recycle(b)
				m, _ := second.send(t, b)
				first.expect(t, n, 1)
				second.expect(t, m, 2)
				require.EqualValues(t, n+m, p.usage.Sent.Load())
			})
		})
	}
}

func TestDiscardSparesTheOtherBufferOfItsPage(t *testing.T) {
	s := newSocket(t)
	withPool(t, func(t *testing.T, p *Pool) {
		failed, other := filled(t, p, 1), filled(t, p, 2)
		defer p.Recycle(other)
		n, _ := s.send(t, failed)
		p.Discard(failed)
		p.Recycle(filled(t, p, 3))
		time.Sleep(3 * trimEvery) // virtual
		s.expect(t, n, 1)
		require.Equal(t, BufferSize, bytes.Count(other, []byte{2}))
	})
}

func TestPagesAreBounded(t *testing.T) {
	withPool(t, func(t *testing.T, p *Pool) {
		for range 64 {
			defer p.Recycle(filled(t, p, 0))
		}
		require.Nil(t, p.Get())
		require.ErrorIs(t, p.usage.Obstacle(), errNoPage)
		require.EqualValues(t, 64<<20, p.usage.Mapped.Load())
		require.False(t, Owns(make([]byte, BufferSize)))
	})
}

func TestPipesAreBoundedAndClosed(t *testing.T) {
	descriptors := func() int {
		list, err := os.ReadDir("/proc/self/fd")
		require.NoError(t, err)
		return len(list)
	}
	s := newSocket(t)
	before := descriptors()
	withPool(t, func(t *testing.T, p *Pool) {
		b := filled(t, p, 0)
		defer p.Recycle(b)
		for range 16 {
			pipe, err := process.pipes.take()
			if err != nil {
				t.Skip(err)
			}
			defer process.pipes.put(pipe, 0)
		}
		n, errno := s.send(t, b)
		require.Zero(t, n)
		require.Zero(t, errno)
		require.ErrorIs(t, p.usage.Obstacle(), errNoPipe)
	})
	require.Equal(t, before, descriptors())
}

// Only a kernel that keeps empty page tables can fail this, such as that of test/lab/rdma.
func TestHugePagesReturnAfterAShortage(t *testing.T) {
	withPool(t, func(t *testing.T, p *Pool) {
		p.Discard(filled(t, p, 0))
		require.NoError(t, unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0))
		for range 2 * maxPages {
			assert.Nil(t, p.Get())
			time.Sleep(trimEvery + 1) // virtual
		}
		require.NoError(t, unix.Prctl(unix.PR_SET_THP_DISABLE, 0, 0, 0, 0))
		require.ErrorIs(t, p.usage.Obstacle(), errSmallPages)
		b := p.Get()
		require.NotNil(t, b)
		p.Recycle(b)
	})
}
