package session

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// Consecutive small puts share one lease, but a wrong token or offset among them must still be refused.
func TestCachedLeaseDoesNotBypassAccessChecks(t *testing.T) {
	regions := newTable()
	var both [2]*rma.Region
	for i := range both {
		r, err := regions.Register(make([]byte, 8), rma.RemoteWrite)
		require.NoError(t, err)
		both[i] = r
	}
	p := newPair(t, regions)
	a, b := both[0].Key(), both[1].Key()
	var stream []byte
	for i, f := range []wire.Chunk{
		{Region: a.Region(), Token: a.Token(), Base: 0},
		{Region: a.Region(), Token: a.Token(), Base: 2},
		{Region: a.Region(), Token: b.Token(), Base: 4}, // the other region's token
		{Region: a.Region(), Token: a.Token(), Base: 7}, // partly out of bounds
		{Region: b.Region(), Token: b.Token(), Base: 0},
		{Region: a.Region(), Token: a.Token(), Base: 6},
	} {
		f.Op, f.Total, f.Size = wire.OpID(i+1), 2, 2
		stream = append(f.Append(stream), byte('a'+i), byte('a'+i))
	}
	require.NoError(t, p.g[1].Want(p.now, &p.scatter))
	_, err := received(p.g[1], p.now, &p.scatter, p.scatter.Spread(stream))
	require.NoError(t, err)
	assert.EqualValues(t, 6, p.g[1].acks.applied)
	assert.Equal(t, "aabb\x00\x00ff", string(both[0].Bytes()))
	assert.Equal(t, "ee\x00\x00\x00\x00\x00\x00", string(both[1].Bytes()))
	assert.Equal(t, []wire.Refusal{{Frame: 3, Op: 3, Code: wire.CodeUnknownRegion}, {Frame: 4, Op: 4, Code: wire.CodeBounds}}, p.g[1].acks.refusals)
	for _, r := range both {
		require.NoError(t, r.Revoke(), "a leaked lease would block this")
	}
}

// Consecutive puts of one size share a header. One of them is out of bounds and one is canceled, and the others must still succeed.
func TestPutsInRowSucceedAndFailSeparately(t *testing.T) {
	p, region := newPairWithRegion(t, 64, Terms{})
	const outside, canceled, notified, other = 2, 4, 6, 9
	ops := make([]*Op, 12)
	for i := range ops {
		ops[i] = &Op{Kind: Put, Offset: uint64(4 * (len(ops) - i)), Data: bytes.Repeat([]byte{byte('a' + i)}, 4),
			Region: region.Key().Region(), Token: region.Key().Token()}
	}
	ops[outside].Offset = 62
	ops[notified].Notify = &Message{Target: p.s[0].Intern("target"), Type: p.s[0].Intern("type")}
	ops[other].Data = ops[other].Data[:3]
	for _, o := range ops {
		p.s[0].Start(p.now, o)
	}
	p.carryOut(0)
	stream := p.written()
	var frames []int
	for b := stream; len(b) > 0; {
		h, err := wire.ParseHeader(b)
		require.NoError(t, err)
		if h.Kind == wire.KindChunk { // the other frame is the Notify
			f, err := wire.ParseChunk(h, b)
			require.NoError(t, err)
			frames = append(frames, f.Ops())
		}
		b = b[wire.HeaderSize+int(h.Body):]
	}
	require.Equal(t, []int{notified, 1, other - notified - 1, 1, len(ops) - other - 1}, frames)

	// A tombstone that precedes the row forces the target to apply it put by put.
	p.s[1].tombs.puts[ops[canceled].ID] = &tombstone{}
	require.NoError(t, p.g[1].Want(p.now, &p.scatter))
	d, err := received(p.g[1], p.now, &p.scatter, p.scatter.Spread(stream))
	require.NoError(t, err)
	require.Len(t, d, 1)
	_, err = p.g[1].Delivered(p.now)
	require.NoError(t, err)
	p.settle()
	var want [64]byte
	for i, o := range ops {
		switch i {
		case outside:
			require.ErrorIs(t, o.err(), rma.ErrBounds)
			continue
		case canceled:
		default:
			copy(want[o.Offset:], o.Data)
		}
		require.True(t, o.done(), "put %d", i)
		require.NoError(t, o.err(), "put %d", i)
	}
	require.Equal(t, string(want[:]), string(region.Bytes()))
}
