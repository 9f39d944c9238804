package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLargeBuffersAreReusedUpToLimit(t *testing.T) {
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

func TestSpareSegmentsAreFreedWhenThePeersWindowShrinks(t *testing.T) {
	s := newRig(t, 0, 1).s[0]
	s.SetPeerWindowSize(1 << 20)
	s.pool.putSegment(s.pool.getSegment(segmentSize, true))
	s.SetPeerWindowSize(2 << 20)
	assert.NotEmpty(t, s.pool.segments)
	s.SetPeerWindowSize(1 << 20)
	assert.Empty(t, s.pool.segments)
}

func TestSpareSegmentsAndBuffersShareALimitInBytes(t *testing.T) {
	const grown = 72 << 10 // by two messages of 30 KiB
	var p pools
	for range maxFreeSegments {
		p.putSegment(&segment{buf: make([]byte, 0, grown)})
	}
	assert.Len(t, p.segments, maxPoolBytes/grown)
	p.putBuffer(make([]byte, maxSpareBytes))
	assert.Len(t, p.buffers, 1)
	assert.Len(t, p.segments, (maxPoolBytes-maxSpareBytes)/grown)
	for range len(p.segments) {
		p.getSegment(segmentSize, false)
	}
	assert.Equal(t, maxSpareBytes, p.bytes())
}

func TestAPolledSessionFreesItsSpareBuffers(t *testing.T) {
	p := newPair(t, newTable())
	s := p.s[1]
	pollFor := func(d time.Duration) {
		for end := p.now + d; p.now < end; p.now += 500 * time.Millisecond {
			p.send(0)
			p.s[0].Beat(p.now, p.g[0])
			p.settle()
		}
	}
	pollFor(time.Second)
	for range 2 {
		s.pool.putBuffer(make([]byte, 8<<20))
		p.g[1].plan.recycleCopy(make([]byte, 1<<20))
		pollFor(time.Second)
		assert.NotZero(t, s.pool.bufferBytes, "a session at work reuses them")
		pollFor(spareLife - time.Second)
		assert.Zero(t, s.pool.bufferBytes)
		assert.Empty(t, p.g[1].plan.copies)
	}
}
