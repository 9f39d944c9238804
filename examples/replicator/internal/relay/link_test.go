package relay

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/bubble"
)

// slowConn delays each write by a round trip.
type slowConn struct {
	net.Conn
	roundTrip time.Duration
}

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(c.roundTrip)
	return c.Conn.Write(p)
}

// slowLease is a primary whose reads wait for a lease.
type slowLease struct {
	Volume
	wait time.Duration
}

func (v slowLease) ReadAt(ctx context.Context, _ []byte, _ int64) error {
	select {
	case <-time.After(v.wait):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestSessionAttachesToASlowPrimary(t *testing.T) {
	for name, c := range map[string]struct{ roundTrip, lease time.Duration }{
		"long round trips": {roundTrip: 450 * time.Millisecond},
		"late lease":       {lease: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.near.volume = slowLease{r.near.volume, c.lease}
				dial := r.far.dial
				r.far.dial = func(ctx context.Context, node replica.Name) (net.Conn, error) {
					conn, err := dial(ctx, node)
					return slowConn{conn, c.roundTrip}, err
				}
				s := open(t, r.far, false)
				require.NoError(t, <-write(t, s, "a"))
				r.locked(func() { _ = r.conn.Close() })
				require.NoError(t, <-write(t, s, "b"), "on a new stream")
				require.Equal(t, "ab", r.written)
			})
		})
	}
}
