package session

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

func TestOperationsAreFoundByTheirNumbers(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	var table opTable
	open := make(map[wire.OpID]*Op)
	for id := wire.OpID(1); id < 20_000; id++ {
		o := &Op{ID: id}
		table.add(o)
		open[id] = o
		if id%3 == 0 || id > 12_000 {
			gone := 1 + wire.OpID(rnd.Uint64N(uint64(id)))
			if o := open[gone]; o != nil {
				table.remove(o)
				table.remove(o) // a second time does nothing
				delete(open, gone)
			}
		}
		require.Equal(t, len(open), table.len())
	}
	for id := range wire.OpID(20_001) {
		require.Same(t, open[id], table.get(id), id)
	}
	for _, o := range open {
		table.remove(o)
	}
	assert.Zero(t, table.len())
	assert.Nil(t, table.get(7))
	assert.Empty(t, table.slots, "what many needed is given back")
}

// A record serves another only where nothing refers to it any more.
func TestRecordsOfPutsThatWentWellAreUnused(t *testing.T) {
	regions := newTable()
	region, err := regions.Register(make([]byte, 1<<20), rma.RemoteWrite|rma.RemoteRead)
	require.NoError(t, err)
	key := region.Key()
	p := newTwo(t, regions)
	start := func(o *Op) *Op {
		o.Region, o.Token = key.Region(), key.Token()
		p.s[0].Start(p.now, o)
		return o
	}
	small := start(&Op{Kind: Put, Data: make([]byte, 8)})
	whole := start(&Op{Kind: Put, Data: make([]byte, 64<<10)})
	shared := start(&Op{Kind: Put, Data: make([]byte, 1<<20)})
	read := start(&Op{Kind: Get, Data: make([]byte, 8)})
	refused := start(&Op{Kind: Put, Offset: 1 << 20, Data: make([]byte, 8)})
	taken := start(&Op{Kind: Put, Data: make([]byte, 8)})
	p.s[0].Cancel(p.now, taken)
	for _, o := range []*Op{small, whole, shared, read} {
		assert.False(t, o.Unused(), "it is under way")
	}
	p.settle()
	assert.Equal(t, 6, p.done)
	assert.True(t, small.Unused())
	assert.True(t, whole.Unused())
	assert.False(t, shared.Unused(), "a transport was told of it")
	assert.False(t, read.Unused(), "another lane may stand inside a frame for it")
	assert.False(t, refused.Unused())
	assert.False(t, taken.Unused())
}

func TestSendersRestUntilTheWireHasCaughtUp(t *testing.T) {
	p := newTwo(t, newTable())
	m := Message{Target: p.s[0].Intern("target"), Type: p.s[0].Intern("type"), Payload: make([]byte, 1<<10)}
	sent := 0
	for ; !p.s[0].Ahead(m.Target); sent++ {
		require.Less(t, sent, 2*maxUnwritten>>10)
		require.NoError(t, p.s[0].Send(p.now, &m))
	}
	assert.Greater(t, sent, maxUnwritten>>11)
	room := 0
	for i := 0; i < 100 && room == 0; i++ {
		p.move(0)
		p.s[1].Tick(p.now + time.Second)
		p.move(1)
		for _, fx := range p.s[0].Effects(nil) {
			if fx.Kind == Room {
				room++
			}
		}
	}
	assert.Equal(t, 1, room)
	assert.False(t, p.s[0].Ahead(m.Target))
}

func TestMemoryOfLargeMessagesServesTheNext(t *testing.T) {
	var b pools
	first := make([]byte, 1<<20)
	b.putBuffer(first)
	assert.Nil(t, b.getBuffer(1<<10), "a small one does not hold a large one's memory")
	next := b.getBuffer(900 << 10)
	assert.Same(t, &first[0], &next[0])
	assert.Len(t, next, 900<<10)
	assert.Nil(t, b.getBuffer(900<<10), "it is taken")
	for range 40 {
		b.putBuffer(make([]byte, 1<<20))
	}
	assert.Equal(t, maxSpareBytes, b.bufferBytes)
	assert.Len(t, b.buffers, maxSpareBytes>>20)
}

// Memory of a message is the application's once it is whole, and holds anything until then: so a peer that breaks the protocol must neither
// write to it later nor leave a part out.
func TestEachByteOfALargeMessageComesOnce(t *testing.T) {
	const KiB = 1 << 10
	h := newHandTable(t, 0, 2)
	s, first, second := h.s[1], h.gens[0][1], h.gens[1][1]
	chunk := func(at, n int) []byte {
		f := wire.MessageChunk{ID: 7, Position: uint64(at * KiB), Total: 100 * KiB, Size: uint32(n * KiB)}
		return append(f.Append(nil), make([]byte, n*KiB)...)
	}
	begins := func(at, n int) error {
		b := chunk(at, n)
		head, err := wire.ParseHeader(b)
		require.NoError(t, err)
		return new(landing).resolve(s, head, b)
	}
	h.arrive(second, chunk(60, 40))
	h.arrive(first, chunk(0, 40)[:20*KiB])
	for _, at := range []int{0, 30, 39, 50, 60, 99} {
		require.ErrorIs(t, begins(at, min(20, 100-at)), ErrProtocol, "%d KiB", at)
	}
	first.fence(ErrRetiredByPeer)
	h.arrive(second, chunk(0, 40)) // it never came whole
	require.False(t, s.assembler.messages[7].complete())
	h.arrive(second, chunk(40, 20))
	require.True(t, s.assembler.messages[7].complete())
	require.ErrorIs(t, begins(40, 20), ErrProtocol)
}

// A refusal is kept until the peer has said that it knows of it, which it does before it sends more than one frame can carry. A peer
// that never says so must not fill the memory.
func TestRefusalsKeptAreBounded(t *testing.T) {
	p := newTwo(t, newTable())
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
			if _, err := g.Got(p.now, &p.scatter, n); err != nil {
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

// An honest peer never comes to that bound, however many of its puts are refused.
func TestManyRefusalsAreNoBreach(t *testing.T) {
	for _, size := range []int{8, 6 << 10} {
		p, region := withRegion(t, 64<<10, Terms{})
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
