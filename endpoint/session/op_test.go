package session

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// The owner reuses an Op for which Unused is true, so a wrong answer would send another operation's memory.
func TestOnlySuccessfulUnreferencedPutsAreUnused(t *testing.T) {
	regions := newTable()
	region, err := regions.Register(make([]byte, 1<<20), rma.RemoteWrite|rma.RemoteRead)
	require.NoError(t, err)
	key := region.Key()
	p := newPair(t, regions)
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
		assert.False(t, o.Unused(), "it is in flight")
	}
	p.settle()
	assert.Equal(t, 6, p.done)
	assert.True(t, small.Unused())
	assert.True(t, whole.Unused())
	assert.False(t, shared.Unused(), "a transport was told of it")
	assert.False(t, read.Unused(), "another lane may be in the middle of a frame for it")
	assert.False(t, refused.Unused())
	assert.False(t, taken.Unused())
}
