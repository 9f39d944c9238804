package relay

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/bubble"
)

// rig is a primary that records its writes, and a second node that reaches it over pipes.
type rig struct {
	near, far *Relay
	cut       atomic.Bool
	hold      chan chan struct{} // the next write waits for the channel in here

	mu            sync.Mutex
	epoch, writer uint64
	revoked       uint64
	written       string
	conn          net.Conn
}

type fakeVolume struct {
	Volume
	*rig
	leads bool
}

func (fakeVolume) Size() int64                                 { return 1 << 20 }
func (fakeVolume) ReadAt(context.Context, []byte, int64) error { return nil }

func (v fakeVolume) Writer() (token uint64) {
	v.locked(func() { token = v.writer })
	return token
}

func (v fakeVolume) Stand() (s member.Stand, _ <-chan struct{}) {
	v.locked(func() { s = member.Stand{Epoch: v.epoch, Primary: "near", Leads: v.leads} })
	return s, nil
}

func (v fakeVolume) Write(_ context.Context, w replica.Write) error {
	select {
	case release := <-v.hold:
		<-release
	default:
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case w.Epoch != v.epoch:
		return nbd.ErrGone
	case w.Writer == v.revoked:
		return replica.ErrRevoked
	case !w.Shared && w.Writer < v.writer:
		return replica.ErrFenced
	}
	v.writer, v.written = max(v.writer, w.Writer), v.written+string(w.Data)
	return nil
}

func (r *rig) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func newRig(t *testing.T) *rig {
	r := &rig{epoch: 1, hold: make(chan chan struct{}, 1)}
	var err error
	r.near, err = New(fakeVolume{rig: r, leads: true}, nil, clients.New("near", false, time.Now, zap.NewNop()))
	require.NoError(t, err)
	r.far, err = New(fakeVolume{rig: r}, func(context.Context, replica.Name) (net.Conn, error) {
		if r.cut.Load() {
			return nil, net.ErrClosed
		}
		a, b := net.Pipe()
		r.locked(func() { r.conn = a })
		go r.near.Serve(t.Context(), b)
		return a, nil
	}, clients.New("far", false, time.Now, zap.NewNop()))
	require.NoError(t, err)
	return r
}

func open(t *testing.T, r *Relay, shared bool) *Session {
	s, err := r.Open(t.Context(), clients.Conn{Address: "pipe", Silent: func() bool { return false }}, shared)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

// write starts a write, and lets it get as far as it can.
func write(t *testing.T, s *Session, data string) <-chan error {
	done := make(chan error, 1)
	go func() { done <- s.Do(t.Context(), client.Request{Command: client.Write, Data: []byte(data)}) }()
	synctest.Wait()
	return done
}

func TestReissueWaitsForTheBrokenStreamsWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		s, release := open(t, r.far, false), make(chan struct{})
		r.hold <- release
		first := write(t, s, "a")
		r.locked(func() { _ = r.conn.Close() })
		time.Sleep(time.Minute)
		require.Empty(t, first, "answered while its first attempt could still land")
		close(release)
		require.NoError(t, <-first)
		require.NoError(t, <-write(t, s, "b"))
		require.Equal(t, "aab", r.written)
	})
}

func TestWriteFromAPartitionedNode(t *testing.T) {
	for name, c := range map[string]struct {
		shared, failover, newer, evicted bool
		want                             string
	}{
		"is reissued at the next primary":       {failover: true, want: "old"},
		"is fenced by a newer connection":       {newer: true, want: "new"},
		"is fenced across a failover":           {failover: true, newer: true, want: "new"},
		"evicted: is refused, not disconnected": {failover: true, newer: true, evicted: true, want: "new"},
		"shared and evicted: is refused":        {shared: true, failover: true, newer: true, evicted: true, want: "new"},
		"shared: is not fenced":                 {shared: true, newer: true, want: "newold"},
		"shared: is fenced across a failover":   {shared: true, failover: true, newer: true, want: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newRig(t)
				s := open(t, r.far, c.shared)
				r.cut.Store(true)
				r.locked(func() { _ = r.conn.Close() })
				late := write(t, s, "old")
				if c.evicted {
					r.locked(func() { r.revoked = s.token })
				}
				if c.failover {
					r.locked(func() { r.epoch++ })
				}
				if c.newer {
					require.NoError(t, <-write(t, open(t, r.near, c.shared), "new"))
				}
				r.cut.Store(false)
				if err := <-late; c.evicted {
					require.ErrorIs(t, err, syscall.EPERM)
					require.NotErrorIs(t, err, nbd.ErrGone)
					r.locked(func() { r.revoked = 0 })
					require.ErrorIs(t, <-write(t, s, "again"), syscall.EPERM, "the refusal is for good")
				} else if c.want == "new" {
					require.ErrorIs(t, err, nbd.ErrGone)
				} else {
					require.NoError(t, err)
				}
				require.Equal(t, c.want, r.written)
			})
		})
	}
}
