package session

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// Reads and writes end at random bytes, so Acks also arrive for parts of a bundle.
func TestSmallPutsSurviveShortReadsAndWrites(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 11))
		const most, puts = 64, 300
		p, region := newPairWithRegion(t, most*puts, Terms{Checksums: seed%2 == 1})
		p.cut = func(n int) int { return 1 + rng.IntN(n) }
		size := func() int { return rng.IntN(most + 1) } // some are empty
		if seed%4 < 2 {
			size = func() int { return 8 } // equal sizes form rows
		}
		want := make([]byte, most*puts)
		for i := range puts {
			data := pattern(int(seed)+i, size())
			copy(want[i*most:], data)
			p.start(&Op{Kind: Put, Data: data, Offset: uint64(i * most)}, region)
			if rng.IntN(20) == 0 {
				p.move(0)
				p.carryOut(0)
			}
		}
		p.settle()
		require.Equal(t, puts, p.done, "seed %d", seed)
		require.True(t, bytes.Equal(want, region.Bytes()), "seed %d", seed)
		g := p.g[0]
		assert.Equal(t, []uint64{g.out.sent, g.out.sent, 0}, []uint64{g.out.written, g.out.acked, g.out.inFlight}, "seed %d", seed)
		assert.Zero(t, g.out.chunks)
	}
}

func TestBundledPutsAreAcknowledgedAndReroutedSeparately(t *testing.T) {
	h := newRig(t, 0, 2)
	ops := make([]*Op, 5)
	for i := range ops {
		ops[i] = &Op{Kind: Put, Region: h.region.Key().Region(), Token: h.region.Key().Token(), Offset: uint64(i), Data: []byte{byte(i + 1)},
			Unhurried: i%2 > 0} // alternating options keep them from forming a row
		h.s[0].Start(h.now, ops[i])
	}
	h.carryOut(0)
	var g, far *Generation
	var all []byte
	var plan rma.Gather
	for _, ends := range h.gens {
		if ends[0].tx.token && filled(ends[0], h.now, &plan) && g == nil {
			g, far = ends[0], ends[1]
			for _, b := range plan.Bufs {
				all = append(all, b...)
			}
			require.NoError(t, g.Wrote(h.now, &plan, len(all)))
		}
	}
	first := g.out.sent - uint64(len(ops)) // frames before them
	require.Equal(t, 1, g.out.items.len()-int(first-g.out.acked))
	require.Equal(t, first+4, g.out.lastFrameOf(ops[3]))

	each := wire.HeaderSize + 1
	h.arrive(far, all[:len(all)-2*each-1]) // the last two puts and one byte of the third are lost
	require.NoError(t, g.advance(first+1))
	require.True(t, ops[0].done())
	require.False(t, ops[1].done())
	require.Zero(t, g.out.lastFrameOf(ops[0]))
	require.Equal(t, first+2, g.out.lastFrameOf(ops[1]))
	require.Equal(t, first+4, g.out.lastFrameOf(ops[3]))

	h.s[0].Lost(h.now, g, ErrFenced)
	h.s[1].Lost(h.now, far, ErrFenced)
	h.settle()
	for i, o := range ops {
		require.Equal(t, []error{nil}, h.outcomes[o], "put %d", i)
	}
	require.Equal(t, []byte{1, 2, 3, 4, 5}, h.region.Bytes()[:5])
	require.Equal(t, uint64(3), h.s[0].Stats().ReroutedFrames)
}
