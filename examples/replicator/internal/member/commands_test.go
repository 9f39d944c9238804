package member

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

func TestHandoverAndGrow(t *testing.T) { virtually(t, testHandoverAndGrow) }

func testHandoverAndGrow(t *testing.T) {
	c, p, a, b := newVolume(t)
	got, err := a.Handover(c.ctx, b.name)
	require.NoError(t, err)
	assert.Equal(t, b.name, got)
	_, err = a.Handover(c.ctx, c.hosts[3].name)
	require.ErrorIs(t, err, ErrRefused)

	p.stop()
	for _, size := range []uint64{0, volumeSize / 2, volumeSize + 1, 1 << 62} {
		require.ErrorIs(t, a.Grow(c.ctx, size, nil), ErrRefused, size)
	}
	require.NoError(t, a.Grow(c.ctx, 2*volumeSize, nil))
	assert.EqualValues(t, 2*volumeSize, b.Device().Size())
	const last = 2*volumeSize/store.Block - 1
	c.write(last, 2)
	require.ErrorIs(t, b.Remove(c.ctx, a.name, nil), ErrRefused, "the rest would have no majority")
	p.start()
	c.healthy(3)
	p.holds(last, 2)

	a.wipe()
	a.start() // with the size that the volume was created with
	c.healthy(3)
	a.holds(last, 2)
	assert.Len(t, a.parts.Store.Dirty(0), 2, "holes are not copied")
}

func TestReplaceEveryMember(t *testing.T) { virtually(t, testReplaceEveryMember) }

func testReplaceEveryMember(t *testing.T) {
	c, p, a, b := newVolume(t)
	x, y, z := c.hosts[3], c.hosts[4], c.hosts[5]
	require.ErrorIs(t, a.Add(c.ctx, "no port", nil), ErrRefused)
	require.ErrorIs(t, a.Replace(c.ctx, y.name, x.name, nil), ErrRefused)
	x.start(func(c *Config) { c.Settings.Level = replica.LevelA })
	require.ErrorContains(t, a.Add(c.ctx, x.name, nil), "--level A")
	x.stop()
	x.start()
	assert.Contains(t, c.waits(x, replica.WaitNotMember).Remedy, "member add")

	var steps []Progress
	require.NoError(t, p.Replace(c.ctx, p.name, x.name, func(p Progress) { steps = append(steps, p) }))
	assert.NotEmpty(t, steps)
	c.waits(p, replica.WaitRemoved)
	p.stop()
	a.stop() // a dead member
	y.start(fresh)
	require.NoError(t, x.Replace(c.ctx, a.name, y.name, nil))
	z.start()
	require.NoError(t, y.Replace(c.ctx, b.name, z.name, nil))
	c.healthy(3)

	for _, h := range c.hosts {
		h.stop()
	}
	y.start() // their flags name only former members
	z.start()
	c.reads(0, 1)
	c.write(1, 2)
}

func TestDamageOnEveryMember(t *testing.T) { virtually(t, testDamageOnEveryMember) }

func testDamageOnEveryMember(t *testing.T) {
	c, p, a, b := newVolume(t)
	for block := range int64(4) {
		c.write(block, 1)
	}
	c.healthy(3)
	b.stop()
	for range 300 { // more than the log holds, so that b gets the extent by resync
		c.write(4, 2)
	}
	p.stop()
	a.stop()
	p.rot(0)
	a.rot(1)
	for _, h := range []*host{p, a} {
		h.rot(2)
		h.rot(3)
		h.start()
	}
	b.rot(3)
	c.reads(0, 1)
	c.reads(1, 1)
	_, err := c.read(2)
	require.ErrorIs(t, err, syscall.EIO)

	b.start()
	c.healthy(3)
	c.reads(2, 1) // the resync has kept the last good copy
	result, err := b.Compare(c.ctx, nil)
	require.NoError(t, err)
	assert.Equal(t, 1, result.Unrecoverable)
	c.write(3, 3)
	b.stop()
	b.rot(100)
	b.start()
	c.healthy(3)
	result, err = a.Compare(c.ctx, nil)
	require.NoError(t, err)
	assert.Zero(t, result.Unrecoverable)
	require.Len(t, result.Members, 3)
	for _, m := range result.Members {
		assert.True(t, m.Complete && (m.Name != b.name || m.Repaired > 0), "%+v", m)
	}
	for _, h := range c.running() {
		for block, value := range map[int64]byte{0: 1, 1: 1, 2: 1, 3: 3, 4: 2, 100: 0} {
			h.holds(block, value)
		}
	}
}

func TestRotUnderATrimOfUnwrittenSpaceIsRepaired(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, p, a, _ := newVolume(t)
		p.rot(100)
		a.rot(200)
		require.NoError(t, p.Write(c.ctx, replica.Write{Length: volumeSize, Zero: true, Durable: true}))
		c.reads(100, 0)
		_, err := p.Compare(c.ctx, nil)
		require.NoError(t, err)
		p.holds(100, 0)
		a.holds(200, 0)
	})
}
