package session

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// A refusal is kept until the peer confirms it. A peer that never does must get a protocol error, and not exhaust our memory.
func TestUnconfirmedRefusalsAreBounded(t *testing.T) {
	p := newPair(t, newTable())
	g := p.g[1]
	arrive := func(ops int) error {
		var stream []byte
		for range ops {
			f := wire.Chunk{Op: 1, Region: 7, Total: 1, Size: 1}
			stream = append(f.Append(stream), 'x')
		}
		for len(stream) > 0 {
			require.NoError(t, g.Want(p.now, &p.scatter))
			n := p.scatter.Spread(stream)
			stream = stream[n:]
			if _, err := received(g, p.now, &p.scatter, n); err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, arrive(wire.MaxRefusals))
	g.acks.markSeen(1)
	require.NoError(t, arrive(1))
	require.ErrorIs(t, arrive(1), ErrProtocol)
	require.Len(t, g.acks.refusals, wire.MaxRefusals)
}

// The sender's limit on chunks in flight keeps the receiver's list of refusals within its bound, even if every put is refused.
func TestCorrectPeerStaysBelowRefusalLimit(t *testing.T) {
	for _, size := range []int{8, 6 << 10} {
		p, region := newPairWithRegion(t, 64<<10, Terms{})
		require.NoError(t, region.Revoke())
		ops := make([]Op, 5*wire.MaxRefusals)
		for i := range ops {
			ops[i] = Op{Kind: Put, Data: make([]byte, size)}
			p.start(&ops[i], region)
		}
		p.settle()
		for i := range ops {
			require.ErrorIs(t, ops[i].err(), rma.ErrRevoked, "put %d of %d B", i, size)
		}
	}
}

// While chunks keep arriving, the receiver holds its Ack for half the operation, up to maxAckHold.
func TestOneAckCoversMoreOfLargerOperations(t *testing.T) {
	const MiB = 1 << 20
	for size, want := range map[int]int{MiB: MiB, 2 * MiB: MiB, 4 * MiB: 2 * MiB, 16 * MiB: 2 * MiB} {
		regions := newTable()
		region, err := regions.Register(make([]byte, size), rma.RemoteWrite)
		require.NoError(t, err)
		p := newPair(t, regions)
		p.ping()
		p.s[0].Lane(0).Rate = 16000 * MiB
		p.s[0].cfg.MaxChunk = MiB
		for range 4 * MiB / min(size, 4*MiB) {
			p.start(&Op{Kind: Put, Data: make([]byte, size)}, region)
		}
		b := p.written()
		for at, g := 0, p.g[1]; !g.tx.token; {
			require.NoError(t, g.Want(p.now, &p.scatter))
			n := p.scatter.Spread(b[at:])
			_, err := received(g, p.now, &p.scatter, n)
			require.NoError(t, err)
			at += n
		}
		assert.Equal(t, want, int(p.g[1].acks.applied)*MiB, "of operations of %d MiB", size/MiB)
	}
}
