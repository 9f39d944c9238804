//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/base/iova"
	"railyard/rail"
	"railyard/rma"
)

// readableRegion is memory of a connection without a card, as if it were registered for the peer's reads.
func readableRegion(t *testing.T, c *Conn, size int) *rma.Region {
	t.Helper()
	r, err := rma.NewTable(rand.Reader, 1).Register(make([]byte, size), rma.RemoteRead)
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Revoke() }) // some tests have
	c.peerReads.Store(true)
	e := &exposure{grant: grant{rail.Exposed{Address: 1 << 50}, iova.Pieces{{Address: 1 << 50, Length: r.Len(), Key: 77}}}}
	c.exposures.regions = map[*rma.Region]*exposure{r: e}
	return r
}

// What the peer can read by itself is named, and not sent; the stream goes on behind it.
func TestAnAnswerIsOffered(t *testing.T) {
	c := &Conn{kind: New(Config{})}
	c.out.init()
	r := readableRegion(t, c, 3*leastOffer)
	c.plan.Add([]byte("head"))
	c.plan.AddPinned(r.Bytes()[leastOffer:], r)
	c.plan.Add([]byte("next"))
	c.plan.AddPinned(r.Bytes()[:leastOffer-1], r) // too small
	n, need, err := c.writePlan()
	require.NoError(t, err)
	c.plan.Release()
	assert.Equal(t, c.plan.Size(), n)
	assert.Zero(t, need)
	require.Len(t, c.out.held, 2)

	in := inbound{buf: c.out.buf, most: 1}
	for i, p := range c.out.held {
		c.out.head(p)
		a, err := in.arrived(p.slot, p.n)
		require.NoError(t, err)
		if i == 0 {
			assert.Equal(t, "head", string(a.bytes))
			from := uint64(1<<50 + leastOffer)
			assert.Equal(t, offer{address: from, key: 77, length: 2 * leastOffer}, a.asked)
			assert.Equal(t, 2*leastOffer, a.left)
			continue
		}
		assert.Equal(t, "next", string(a.bytes[:4]))
		assert.Len(t, a.bytes, 4+leastOffer-1)
		assert.Zero(t, a.left)
	}
	in.most = 0
	_, err = in.arrived(c.out.held[0].slot, c.out.held[0].n)
	require.ErrorIs(t, err, ErrWireUp, "nothing was agreed on")
}
