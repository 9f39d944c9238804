package endpoint

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/railtest"
)

// countingKind gives each connection the same packet counts. Only those to lossyAddress have lost any.
type countingKind struct{ rail.Kind }

const lossyAddress = "10.0.1.2:7400"

func (k countingKind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	conn, err := k.Kind.Dial(ctx, local, remote)
	if err != nil {
		return nil, err
	}
	return countingConn{conn, remote == lossyAddress}, nil
}

type countingConn struct {
	rail.Conn
	lossy bool
}

func (c countingConn) Packets() (sent, lost uint32, ok bool) {
	if c.lossy {
		lost = 1
	}
	return 20, lost, true
}

func TestCheckSamplesTheLossOfEachRail(t *testing.T) {
	virtually(t, func(t *testing.T) {
		g := &ground{kinds: map[string]rail.Kind{rail.KindTCP: countingKind{railtest.NewNetwork().Kind()}}}
		start := func(h *fakeHost) *peer {
			return launch(t, g, []rail.Binding{rail.Card("eth0", 7400), rail.Card("eth1", 7400)}, func(c *Config) {
				c.Look, c.Links = h.look, h.watch
			})
		}
		a, b := start(newFakeHost("eth0 10.0.0.1/24", "eth1 10.0.1.1/24")), start(newFakeHost("eth0 10.0.0.2/24", "eth1 10.0.1.2/24"))
		e := connectTo(t, a, b.Address())
		pass(time.Second)
		report, err := e.CheckPaths(t.Context())
		require.NoError(t, err)
		loss := make(map[string]float64)
		for _, p := range report.Pairs {
			if p.PacketsSent > 0 {
				loss[p.Local.Address+" "+p.Remote.Address] = float64(p.PacketsLost) / float64(p.PacketsSent)
			}
		}
		require.Equal(t, map[string]float64{"10.0.0.1:7400 10.0.0.2:7400": 0, "10.0.1.1:7400 " + lossyAddress: 0.05}, loss)
	})
}
