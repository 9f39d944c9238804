package operations

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rail"
)

// lossyKind makes the connections that node 0 dials on its rail 1 report packet loss.
type lossyKind struct {
	rail.Kind
	percent *atomic.Uint32
}

type lossyConn struct {
	rail.Conn
	percent    *atomic.Uint32
	sent, lost atomic.Uint32
}

func (k lossyKind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	conn, err := k.Kind.Dial(ctx, local, remote)
	if err != nil || !strings.Contains(remote, "rail1") {
		return conn, err
	}
	return &lossyConn{Conn: conn, percent: k.percent}, nil
}

func (c *lossyConn) Packets() (sent, lost uint32, ok bool) {
	return c.sent.Add(100), c.lost.Add(c.percent.Load()), true
}

func losing(percent uint32) (*atomic.Uint32, func(int, *actors.Config)) {
	loss := new(atomic.Uint32)
	loss.Store(percent)
	return loss, func(node int, c *actors.Config) {
		if node == 0 {
			c.Transports[0] = lossyKind{c.Transports[0], loss}
		}
	}
}

func TestALossyRailIsReportedAndNotDrainedOnto(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		loss, configure := losing(10)
		p := newPair(t, export, actorstest.Configure(configure))
		p.load()
		time.Sleep(4 * time.Second) // it takes a little over a second
		events := p.seen(rail.RailDegraded, rail.RailRecovered)
		require.Len(t, events, 1)
		require.Equal(t, p.Address(0, 1), events[0].Local)
		require.ErrorContains(t, events[0].Cause, "loses 10.0 % of its packets")
		status := p.rails(0, 1)[0]
		require.Equal(t, rail.Lossy, status.Degraded)
		require.Equal(t, events[0].Cause.Error(), status.DegradedReason)
		x.equal(t, map[string]float64{"rail_degraded lossy": 1, "rail_degraded slow": 0, "rail_up": 2, "rail_weight": 1})
		require.InDelta(t, 0.1, x.sum(t, "rail_loss_ratio"), 0.001)

		err := p.Node(0).Drain(t.Context(), p.Address(0, 0))
		require.ErrorIs(t, err, rail.ErrLastPath)
		require.ErrorContains(t, err, status.DegradedReason)

		loss.Store(0)
		time.Sleep(settle + time.Second)
		require.Len(t, p.seen(rail.RailRecovered), 1)
		x.equal(t, map[string]float64{"rail_degraded": 0, "rail_loss_ratio": 0, "rail_weight": 2})
		require.NoError(t, p.Node(0).Drain(t.Context(), p.Address(0, 0)))
	})
}

func TestADrainMeasuresAnIdleStandbyFirst(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		_, configure := losing(10)
		p := newPair(t, actorstest.Configure(func(node int, c *actors.Config) {
			configure(node, c)
			c.Rails[1].Role = rail.Standby
		}))
		time.Sleep(100 * time.Millisecond)
		require.Empty(t, p.rails(0, 1)[0].Degraded)
		require.ErrorContains(t, p.Node(0).Drain(t.Context(), p.Address(0, 0)), "of its packets")
		require.False(t, p.rails(0, 0)[0].Drained, "the drain is undone")
		require.NoError(t, p.Node(0).ForceDrain(t.Context(), p.Address(0, 0)))
	})
}
