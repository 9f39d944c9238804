package actors

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// Peers have MaxStreams streams open to a node at most, all together; one that is closed makes room.
func TestStreamsOfPeersAreBounded(t *testing.T) { virtually(t, testStreamsOfPeersAreBounded) }

func testStreamsOfPeersAreBounded(t *testing.T) {
	b := node(t, func(c *Config) { c.MaxStreams = 2 })
	a, other := node(t), node(t)
	l, err := b.Listen("few")
	require.NoError(t, err)
	first, err := a.Dial(testContext(t), b.Address(), "few")
	require.NoError(t, err)
	second, err := other.Dial(testContext(t), b.Address(), "few")
	require.NoError(t, err)
	_, err = a.Dial(testContext(t), b.Address(), "few")
	require.ErrorIs(t, err, ErrServiceBusy)
	require.NoError(t, second.Close())
	for range 2 {
		accepted, err := l.Accept()
		require.NoError(t, err)
		if accepted.RemoteAddr().String() != first.LocalAddr().String() {
			require.NoError(t, accepted.Close())
		}
	}
	settled(t, "there is room", func() bool {
		third, err := a.Dial(testContext(t), b.Address(), "few")
		return err == nil && third.Close() == nil
	})
}

// A node has MaxPeers peers at most: another one is refused, learns why, and those that are there stay.
func TestPeersAreBounded(t *testing.T) { virtually(t, testPeersAreBounded) }

func testPeersAreBounded(t *testing.T) {
	b := node(t, func(c *Config) { c.MaxPeers = 1 })
	a := node(t)
	connected(t, a, b)
	late := node(t, func(c *Config) { c.OutageLimit = time.Second })
	ctx, done := context.WithTimeout(context.Background(), patience)
	defer done()
	_, err := late.Connect(ctx, b.Address())
	require.ErrorIs(t, err, rma.ErrNoRoute)
	require.ErrorContains(t, err, "MaxPeers")
	require.NoError(t, putTo(t, a, b))
}
