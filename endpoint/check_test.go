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

// portKind has a port table, as has a transport that embeds the verbs transport. Its connections have no probe.
type portKind struct {
	rail.Kind
	rail.PortTable
}

func TestCheckReportsNoRDMAProbeThatHasNotRun(t *testing.T) {
	virtually(t, func(t *testing.T) {
		g := &ground{kinds: map[string]rail.Kind{rail.KindTCP: portKind{Kind: railtest.NewNetwork().Kind()}}}
		start := func(h *fakeHost) *peer {
			return launch(t, g, []rail.Binding{rail.Card("eth0", 7400)}, func(c *Config) { c.Look, c.Links = h.look, h.watch })
		}
		a, b := start(newFakeHost("eth0 10.0.0.1/24")), start(newFakeHost("eth0 10.0.0.2/24"))
		report, err := connectTo(t, a, b.Address()).CheckPaths(t.Context())
		require.NoError(t, err)
		require.Len(t, report.Pairs, 1)
		require.True(t, report.Pairs[0].FullSize)
		require.Empty(t, report.Pairs[0].RDMA)
	})
}
