package replica

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWorklistIsTheUnionOfBothSides(t *testing.T) {
	w := worklist{sides: [2][]uint64{{7, 1, 3, 3, 99}, {0, 3, 8}}}
	w.merge(10)
	var got []uint64
	for ; w.left() > 0; w.pop() {
		got = append(got, w.first())
	}
	assert.Equal(t, []uint64{0, 1, 3, 7, 8}, got)
}

func TestLongListIsSentInParts(t *testing.T) {
	const messages = 3
	set := good()
	set.Seed, set.DiskTimeout = 1, set.Lease
	m, err := New(set, State{}, Position{}, 0)
	require.NoError(t, err)
	m.contacts = []*contact{{name: "b", hello: &Hello{Format: Format}}}
	m.in = &inflow{id: Stream{"b", 1, 1}}
	list := slices.Repeat([]uint64{5}, 2*maxListed+1)
	effects := m.Step(0, Dirtied{m.in.id, list})
	require.Len(t, effects, messages)
	x := &peer{p: &primary{m: m}}
	x.work.awaited = [2]bool{true, true}
	for _, e := range effects[:messages-1] {
		x.listed(theirs, e.(Send).Message.(DirtPart).Extents, true)
	}
	x.listed(theirs, effects[messages-1].(Send).Message.(Dirt).Extents, false)
	assert.Len(t, x.work.sides[theirs], len(list))
	assert.False(t, x.work.awaited[theirs])
}
