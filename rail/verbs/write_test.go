//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// written is a connection that was never wired up: what it would post is held.
func written(plan *rma.Gather) (c *Conn, n, need int) {
	c = &Conn{kind: New(Config{})}
	c.out.init()
	c.plan = *plan
	n, need, err := c.writePlan()
	if err != nil {
		panic(err)
	}
	c.plan.Release()
	return c, n, need
}

// sends gives the bytes of the stream that are held, and the places between them as their lengths.
func (c *Conn) sends() (stream []byte, writes []int, order string) {
	for _, p := range c.out.held {
		at := c.out.at(p.slot)
		if p.write {
			writes, order = append(writes, p.n), order+"w"
			continue
		}
		stream, order = append(stream, c.out.buf[at+headerSize:at+p.n]...), order+"s"
	}
	return stream, writes, order
}

func TestAPlanIsCutIntoSends(t *testing.T) {
	whole := make([]byte, 100_000)
	for i := range whole {
		binary.NativeEndian.PutUint16(whole[i&^1:], uint16(i/2))
	}
	var g rma.Gather
	for rest := whole; len(rest) > 0; rest = rest[min(7777, len(rest)):] {
		g.Add(rest[:min(7777, len(rest))])
	}
	c, n, need := written(&g)
	assert.Equal(t, len(whole), n)
	assert.Zero(t, need)
	stream, _, order := c.sends()
	assert.True(t, bytes.Equal(whole, stream))
	assert.Equal(t, "ssss", order)
	assert.Equal(t, whole[:7777], c.plan.Bufs[0], "the plan is as it was")
}

func TestAPlaceGoesBeforeItsFrame(t *testing.T) {
	var g rma.Gather
	g.Add(make([]byte, 300))
	source := bytes.Repeat([]byte{9}, slotSize+5)
	g.AddPlace(rma.Place{Source: source[:10], Address: 4096, Key: 1, At: 100})
	g.AddPlace(rma.Place{Source: source, Address: 8192, Key: 2, At: 200})
	c, n, need := written(&g)
	require.Equal(t, 300, n)
	require.Zero(t, need)
	_, writes, order := c.sends()
	assert.Equal(t, []int{10, slotSize, 5}, writes)
	assert.Equal(t, "wwws", order)
	assert.Equal(t, []bool{true, false, true, false}, []bool{c.out.held[0].ends, c.out.held[1].ends, c.out.held[2].ends, c.out.held[3].ends})
	second := c.out.held[2]
	assert.EqualValues(t, 8192+slotSize, second.to.Address)
	assert.EqualValues(t, 2, second.to.Key)
}

// Where the slots do not do for the second place, the frame of the first goes all the same, and nothing of the second.
func TestAPlaceWaitsForRoom(t *testing.T) {
	var g rma.Gather
	g.Add(make([]byte, 128))
	source := make([]byte, slots/2*slotSize)
	g.AddPlace(rma.Place{Source: source, At: 0})
	g.AddPlace(rma.Place{Source: source, At: 64})
	c, n, need := written(&g)
	assert.Equal(t, 64, n)
	assert.Equal(t, slots/2+1, need)
	stream, writes, _ := c.sends()
	assert.Len(t, stream, 64)
	assert.Len(t, writes, slots/2)
	assert.True(t, c.out.await(need))
	for _, p := range c.out.held {
		c.out.flying = append(c.out.flying, p.flight)
		_, err := c.out.landed()
		require.NoError(t, err)
	}
	assert.True(t, c.out.due(), "all slots are free again")
}

func TestAPlanWaitsForCredit(t *testing.T) {
	var g rma.Gather
	g.Add(make([]byte, 4<<20))
	c, n, need := written(&g)
	assert.Equal(t, (receives-reserve)*(slotSize-headerSize), n)
	assert.Equal(t, 1, need)
	assert.True(t, c.out.await(need))
}
