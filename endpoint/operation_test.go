package endpoint

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rma"
)

// scattered returns count pieces of up to largest bytes with gaps between them, in random order, and the region as they leave it.
func scattered(random *rand.Rand, count, largest int) (pieces []rma.Piece, image []byte) {
	source := make([]byte, 2*largest+8)
	for i := range source {
		source[i] = byte(1 + random.IntN(255))
	}
	for range count {
		image = append(image, make([]byte, random.IntN(50))...)
		data := source[random.IntN(largest):][:random.IntN(largest+1)]
		pieces, image = append(pieces, rma.Piece{Offset: uint64(len(image)), Data: data}), append(image, data...)
	}
	random.Shuffle(count, func(i, j int) { pieces[i], pieces[j] = pieces[j], pieces[i] })
	return pieces, append(image, 0)
}

func TestVectoredPutsAndGets(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	overKinds(t, func(t *testing.T, kind string) {
		random := seeded(t)
		for _, checksums := range []bool{false, true} {
			runOver(t, kind, fmt.Sprint("checksums=", checksums), func(t *testing.T) {
				bd := newBed(t, kind, bedSpec{both: func(c *Config) { c.Health, c.Checksums = patientHealth, checksums }})
				many := 16384 / (scale * scale * scale)
				for _, shape := range [][2]int{{0, 1}, {1, 100}, {3, 100}, {many, 40}, {200 / scale, 9000}, {8, 600 << 10 / scale}} {
					pieces, image := scattered(random, shape[0], shape[1])
					region := bd.b.register(t, len(image), rma.RemoteRead|rma.RemoteWrite)
					require.NoError(t, bd.ab.PutV(t.Context(), region.Key(), pieces))
					require.True(t, bytes.Equal(image, region.Bytes()), "put of %v", shape)

					back := bd.a.register(t, len(image), rma.RemoteRead).Bytes()
					for i, p := range pieces {
						pieces[i].Data = back[p.Offset:][:len(p.Data)]
					}
					require.NoError(t, bd.ab.GetV(t.Context(), region.Key(), pieces))
					require.True(t, bytes.Equal(image, back), "get of %v", shape)
				}
			})
		}
	}, mainKinds, streamKinds, cardKinds)
}

// startVaried starts a put or get of all of buf. Depending on the round it is vectored, and its memory is registered, so that an HCA
// accesses it in place.
func (bd *bed) startVaried(round int, kind rma.OpKind, key rma.Key, buf []byte) *rma.Op {
	if local := bd.a.Regions().Covering(buf); local != nil && round%3 == 2 {
		require.NoError(bd.t, local.Revoke())
	} else if local == nil {
		_, err := bd.a.Regions().Register(buf, rma.RemoteRead)
		require.NoError(bd.t, err)
	}
	c := rma.OpConfig{Kind: kind, Key: key, Data: buf}
	for at := 0; at < len(buf) && round%5 < 2; at += 32 << 10 {
		c.Pieces = append(c.Pieces, rma.Piece{Offset: uint64(at), Data: buf[at:][:32<<10]})
	}
	return &bd.ab.start(&c).Op
}
