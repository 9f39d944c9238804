package operations

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rail"
	"railyard/rma"
)

// These are the settings whose effect no other test observes through actors.Config.

func TestNameAndChecksumsReachThePeer(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, actorstest.Configure(func(_ int, c *actors.Config) { c.Name, c.Checksums = "north", true }))
		require.Equal(t, "north", p.peers[0].Name())
		require.True(t, p.rails(0, 0)[0].Checksums)
	})
}

func TestAcceptSecretAdmitsTheOtherKey(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, on(1, func(c *actors.Config) { c.Secret, c.AcceptSecret = []byte("the next secret"), c.Secret }))
		require.NoError(t, p.peers[0].Put(t.Context(), p.region(1), 0, []byte{1}))
	})
}

func TestMaxOpenAndMaxRegions(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, actorstest.Configure(func(_ int, c *actors.Config) { c.MaxOpen, c.MaxRegions = 1, 1 }))
		key := p.region(1)
		_, err := p.Node(1).Register([]byte{0}, rma.RemoteRead)
		require.ErrorIs(t, err, rma.ErrTooManyRegions)
		first := make(chan error)
		go func() { first <- p.peers[0].Put(t.Context(), key, 0, make([]byte, putSize)) }()
		time.Sleep(time.Millisecond)
		require.ErrorIs(t, p.peers[0].Put(t.Context(), key, 0, []byte{1}), rma.ErrWindowFull)
		require.NoError(t, <-first)
	})
}

func TestCancelWaitAndHealthFloor(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, actorstest.Configure(func(_ int, c *actors.Config) {
			c.CancelWait, c.Health.Floor = 700*time.Millisecond, 1500*time.Millisecond
		}))
		time.Sleep(settle)
		p.Partition(1)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began := time.Now()
		require.ErrorIs(t, p.peers[0].Put(ctx, p.region(1), 0, []byte{1}), rma.ErrOutcomeUnknown)
		require.Equal(t, 800*time.Millisecond, time.Since(began))
		require.Empty(t, p.seen(rail.RailSuspect))
		time.Sleep(time.Second)
		require.NotEmpty(t, p.seen(rail.RailSuspect))
		p.Heal()
		time.Sleep(time.Second)
		require.NotEmpty(t, p.seen(rail.RailTrusted))
	})
}
