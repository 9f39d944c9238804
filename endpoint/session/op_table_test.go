package session

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/wire"
)

func TestOpTableAgreesWithMap(t *testing.T) {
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
	assert.Empty(t, table.slots, "an empty table frees its slots")
}
