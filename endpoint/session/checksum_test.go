package session

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

func TestChecksumsAllocateNothing(t *testing.T) {
	const size = 64 << 10
	p, region := newSummedPair(t, size)
	ops, data, into := make([]Op, 32), make([]byte, size), make([]byte, size)
	message := Message{Target: p.s[0].Intern("target"), Type: p.s[0].Intern("type"), Payload: make([]byte, 64)}
	round := func() {
		for i := range ops {
			ops[i] = Op{Kind: Put, Data: data}
			p.start(&ops[i], region)
		}
		for range 64 {
			if err := p.s[0].Send(p.now, &message); err != nil {
				t.Error(err)
			}
		}
		p.settle()
	}
	for range 60 { // warm up the buffers and pools
		round()
	}
	require.Zero(t, testing.AllocsPerRun(20, round))
	// A get allocates a few records at the target, but no buffer for its bytes.
	get := func() {
		ops[0] = Op{Kind: Get, Data: into}
		p.start(&ops[0], region)
		p.settle()
	}
	get()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 20 {
		get()
	}
	runtime.ReadMemStats(&after)
	require.Less(t, int(after.TotalAlloc-before.TotalAlloc), 20*size/4)
}

// With checksums a batch is buffered whole before it is parsed, and it can be larger than readBufferSize.
func TestReadBufferGrowsForLargeSummedBatch(t *testing.T) {
	p, _ := newSummedPair(t, 1)
	for _, m := range []Message{
		{Payload: make([]byte, wire.MaxInline)}, {Payload: make([]byte, segmentSize-wire.MaxInline-1<<10)},
		{Payload: make([]byte, wire.MaxInline), Headers: make([]byte, maxHeaders)},
	} {
		m.Target, m.Type = p.s[0].Intern("target"), p.s[0].Intern("type")
		require.NoError(t, p.s[0].Send(p.now, &m))
	}
	largest := 0
	for i := range p.g[0].queue.segments.len() {
		largest = max(largest, len((*p.g[0].queue.segments.at(i)).buf))
	}
	require.Greater(t, largest, readBufferSize)
	p.settle()
	require.Equal(t, p.s[0].Stats().MessagesSent, p.s[1].Stats().MessagesReceived)
}

func TestReplannedChunkKeepsItsChecksum(t *testing.T) {
	const size = 40 << 10
	p, region := newSummedPair(t, size)
	op := Op{Kind: Put, Data: bytes.Repeat([]byte{7}, size)}
	p.start(&op, region)
	require.True(t, filled(p.g[0], p.now, &p.plan))
	require.False(t, p.plan.Sums[0].Known)
	p.plan.Seal()
	require.NoError(t, p.g[0].Wrote(p.now, &p.plan, 0))
	require.True(t, filled(p.g[0], p.now, &p.plan))
	require.True(t, p.plan.Sums[0].Known)
	require.Equal(t, wire.Sum(0, op.Data), p.plan.Sums[0].Value)
	p.plan.Seal()
	require.NoError(t, p.g[0].Wrote(p.now, &p.plan, 0))
	p.settle()
	require.Equal(t, 1, p.done)
	require.Equal(t, op.Data, region.Bytes())
}

// A region that is revoked between the read and the checksum must not be touched. That refuses the put, and is no checksum error.
func TestRevokeBeforeVerificationRefusesThePut(t *testing.T) {
	const size = 40 << 10
	p, region := newSummedPair(t, size)
	p.ping()
	op := Op{Kind: Put, Data: make([]byte, size)}
	p.start(&op, region)
	b := p.written()
	to, sc := p.g[1], &p.scatter
	head := wire.SummedHeader
	require.NoError(t, to.Want(p.now, sc))
	copy(sc.First, b[:head])
	_, err := received(to, p.now, sc, head)
	require.NoError(t, err)
	require.NoError(t, to.Want(p.now, sc))
	require.Len(t, sc.First, size)
	copy(sc.First, b[head:])
	require.NoError(t, region.Revoke())
	sc.Tally(size)
	require.True(t, sc.Lapsed)
	_, err = received(to, p.now, sc, size)
	require.NoError(t, err)
	p.settle()
	require.ErrorIs(t, op.err(), rma.ErrRevoked)
}

func TestRevokeBeforeCopySendsZerosAndFailsTheGet(t *testing.T) {
	const size = 40 << 10
	p, region := newSummedPair(t, size)
	copy(region.Bytes(), bytes.Repeat([]byte{9}, size))
	op := Op{Kind: Get, Data: make([]byte, size)}
	p.start(&op, region)
	require.True(t, p.move(0))
	p.carryOut(1)
	owner := p.g[1]
	require.True(t, filled(owner, p.now, &p.plan))
	require.NoError(t, region.Revoke())
	p.plan.Seal()
	require.True(t, p.plan.Sums[0].Padded)
	require.Zero(t, slices.Max(p.plan.Sums[0].Body))
	require.NoError(t, owner.Wrote(p.now, &p.plan, 0))
	p.settle()
	require.ErrorIs(t, op.err(), rma.ErrRevoked)
}

// With checksums, the reply to a get is copied each time it is planned. A long plan would repeat many copies after a short write.
func TestCopiedRepliesUseShortPlans(t *testing.T) {
	const size = 16 << 20
	p, region := newSummedPair(t, size)
	p.s[1].Lane(0).Rate = 16 << 30
	p.start(&Op{Kind: Get, Data: make([]byte, size)}, region)
	require.True(t, p.move(0))
	p.carryOut(1)
	require.True(t, filled(p.g[1], p.now, &p.plan))
	require.InDelta(t, maxWritePlan, p.plan.Size(), 64<<10)
}
