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

// After the first read has brought the headers, a second one puts all remaining payloads directly into the region.
func TestGroupIsReadWithOneCall(t *testing.T) {
	const size, puts = 64 << 10, 16
	p, region := newFastPair(t, size*puts)
	p.ping()
	for i := range puts {
		p.start(&Op{Kind: Put, Data: pattern(i, size), Offset: uint64(i * size)}, region)
	}
	b, g := p.written(), p.g[1]
	require.Equal(t, size*puts+(puts+1)*wire.HeaderSize, len(b))
	require.NoError(t, g.Want(p.now, &p.scatter))
	n := p.scatter.Spread(b[:readBufferSize]) // the first read can only fill the buffer
	_, err := received(g, p.now, &p.scatter, n)
	require.NoError(t, err)
	require.NoError(t, g.Want(p.now, &p.scatter))
	require.Equal(t, len(b)-n, p.scatter.Spread(b[n:]))
	require.Len(t, p.scatter.Parts, puts-2)
	_, err = received(g, p.now, &p.scatter, len(b)-n)
	require.NoError(t, err)
	require.EqualValues(t, puts, g.acks.applied)
	for i := range puts {
		require.True(t, bytes.Equal(pattern(i, size), region.Bytes()[i*size:][:size]), "put %d", i)
	}
}

func TestGroupsSurviveShortReadsAndWrites(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 7))
		const size, ops = 10 << 10, 40
		p, region := newFastPair(t, 2*size*ops)
		want := pattern(int(seed), size*ops)
		copy(region.Bytes()[size*ops:], want)
		got := make([]byte, size*ops)
		for i := range ops {
			p.start(&Op{Kind: Put, Data: want[i*size:][:size], Offset: uint64(i * size)}, region)
			p.start(&Op{Kind: Get, Data: got[i*size:][:size], Offset: uint64((ops + i) * size)}, region)
		}
		p.cut = func(n int) int { return 1 + rng.IntN(n) }
		p.settle()
		require.Equal(t, 2*ops, p.done, "seed %d", seed)
		require.True(t, bytes.Equal(want, region.Bytes()[:size*ops]), "puts of seed %d", seed)
		require.True(t, bytes.Equal(want, got), "gets of seed %d", seed)
		for i, g := range p.g {
			require.Equal(t, g.out.sent, g.out.written, "seed %d, end %d", seed, i)
		}
	}
}

// groupOfPuts returns the headers of a group of 4-byte puts to the region.
func groupOfPuts(region *rma.Region, chunks ...wire.Chunk) []byte {
	b := wire.AppendChunksHeader(nil)
	for i, f := range chunks {
		f.Op, f.Region, f.Token, f.Total, f.Size = wire.OpID(i+1), region.Key().Region(), region.Key().Token(), 4, 4
		b = f.Append(b)
	}
	wire.PatchChunks(b, len(chunks))
	return b
}

// The sender blames the first uncounted frame for the failure, so that must be the malformed one.
func TestChunksBeforeMalformedHeaderInGroupAreCounted(t *testing.T) {
	p, region := newFastPair(t, 16)
	b := groupOfPuts(region, wire.Chunk{}, wire.Chunk{Base: 4}, wire.Chunk{Base: 8, Position: 1}, wire.Chunk{Base: 12})
	require.NoError(t, p.g[1].Want(p.now, &p.scatter))
	_, err := received(p.g[1], p.now, &p.scatter, p.scatter.Spread(append(b, "aaaabbbbccccdddd"...)))
	require.ErrorIs(t, err, wire.ErrMalformed)
	assert.True(t, p.g[1].rx.rejected)
	assert.EqualValues(t, 2, p.g[1].acks.applied)
	assert.Equal(t, "aaaabbbb"+string(make([]byte, 8)), string(region.Bytes()))
}

func TestGroupAcceptsOnlyNonEmptyChunks(t *testing.T) {
	p, _ := newFastPair(t, 16)
	for _, head := range [][]byte{
		(&wire.Beat{Seq: 1}).Append(nil), (&wire.Chunk{Op: 1}).Append(nil), wire.AppendChunksHeader(nil), make([]byte, wire.HeaderSize),
	} {
		assert.False(t, p.g[1].payloads.announce(head), "%x", head[:8])
		assert.ErrorIs(t, p.g[1].payloads.next.pop().invalid, ErrProtocol, "%x", head[:8])
	}
}

// The read ends before the revoked region's payload. The next reads discard that payload and store the ones after it.
func TestRevokedRegionInGroupRefusesOnlyItsPut(t *testing.T) {
	regions := newTable()
	var three [3]*rma.Region
	for i := range three {
		r, err := regions.Register(make([]byte, 4), rma.RemoteWrite)
		require.NoError(t, err)
		three[i] = r
	}
	p := newPair(t, regions)
	g := p.g[1]
	b := wire.AppendChunksHeader(nil)
	for i, r := range three {
		b = (&wire.Chunk{Op: wire.OpID(i + 1), Region: r.Key().Region(), Token: r.Key().Token(), Total: 4, Size: 4}).Append(b)
	}
	wire.PatchChunks(b, len(three))
	give := func(b []byte) (n int) {
		require.NoError(t, g.Want(p.now, &p.scatter))
		if p.scatter.Acquire() {
			n = p.scatter.Spread(b)
			p.scatter.Release()
		}
		_, err := received(g, p.now, &p.scatter, n)
		require.NoError(t, err)
		return n
	}
	require.Equal(t, len(b), give(b))
	require.NoError(t, g.Want(p.now, &p.scatter))
	require.Len(t, p.scatter.Parts, 2)
	require.NoError(t, three[1].Revoke()) // between the plan and the call
	require.True(t, p.scatter.Acquire())
	rest := []byte("aaaabbbbcccc")
	n := p.scatter.Spread(rest)
	p.scatter.Release()
	require.Equal(t, 4, n)
	_, err := received(g, p.now, &p.scatter, n)
	require.NoError(t, err)
	for rest = rest[n:]; len(rest) > 0; {
		rest = rest[give(rest):]
	}
	assert.EqualValues(t, 3, g.acks.applied)
	assert.Equal(t, "aaaa", string(three[0].Bytes()))
	assert.Equal(t, "cccc", string(three[2].Bytes()))
	require.Len(t, g.acks.refusals, 1)
	assert.Equal(t, wire.Refusal{Frame: 2, Op: 2, Code: wire.CodeRevoked}, g.acks.refusals[0])
}
