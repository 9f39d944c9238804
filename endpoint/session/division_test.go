package session

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// divider is the sending end of a session with several lanes. Its writes and its links take the time that a test sets.
type divider struct {
	t     *testing.T
	s     *Session
	now   time.Duration
	lanes []*Generation
	// writeRate and linkRate are in bytes per second.
	writeRate, linkRate float64
}

func newDivider(t *testing.T, lanes, processors int, writeRate, linkRate float64) *divider {
	s, err := New(Config{Opener: true}, newTable())
	require.NoError(t, err)
	s.UseCPU(processors, new(ownCounter))
	d := &divider{t: t, s: s, now: time.Second, writeRate: writeRate, linkRate: linkRate}
	for id := range lanes {
		d.lanes = append(d.lanes, s.Lane(wire.RailID(id)).Attach(d.now, 3, nil))
	}
	return d
}

func (d *divider) start(size int) *Op {
	o := &Op{Kind: Put, Data: make([]byte, size)}
	d.s.Start(d.now, o)
	for _, fx := range d.s.Effects(nil) {
		if fx.Kind == Offered {
			d.s.Accept(d.now, fx.Gen, fx.Op)
		}
	}
	return o
}

// round lets each lane write what it takes, all at once, and then has that acknowledged. It returns the payload of each lane's chunks.
func (d *divider) round() (chunks [][]int) {
	plans := make([]rma.Gather, len(d.lanes))
	chunks = make([][]int, len(d.lanes))
	var writers []int
	for i, g := range d.lanes {
		if filled(g, d.now, &plans[i]) {
			writers = append(writers, i)
		}
		for _, e := range g.plan.entries {
			if e.bulk {
				chunks[i] = append(chunks[i], int(e.n))
			}
		}
	}
	slices.SortFunc(writers, func(i, k int) int { return plans[i].Size() - plans[k].Size() })
	began := d.now
	pass := func(bytes, rate float64) { d.now = max(d.now, began+time.Duration(bytes/rate*1e9)) }
	for _, i := range writers {
		pass(float64(plans[i].Size()), d.writeRate)
		require.NoError(d.t, d.lanes[i].Wrote(d.now, &plans[i], plans[i].Size()))
	}
	for _, i := range writers {
		g := d.lanes[i]
		pass(float64(g.out.inFlight), d.linkRate)
		d.s.now = d.now
		require.NoError(d.t, g.advance(g.out.sent))
	}
	return chunks
}

// lanesUsed puts so many blocks of 1 MiB, one at a time, and returns how many lanes have carried a part of the last.
func (d *divider) lanesUsed(puts int) (used int) {
	for range puts {
		carried := make(map[int]bool)
		for o := d.start(1 << 20); !o.done(); {
			for i, chunks := range d.round() {
				if len(chunks) > 0 {
					carried[i] = true
				}
			}
		}
		used = len(carried)
	}
	return used
}

// All these lanes deliver 25 Gbit/s, so only the time of the writes tells them apart.
func TestALonePutIsDividedUnlessTheCPUIsTheLimit(t *testing.T) {
	const link = 25e9 / 8
	for name, c := range map[string]struct {
		processors int
		writeRate  float64
		lanes      int
	}{
		"writes that take no time":          {2, 1e15, 8},
		"loopback on two processors":        {2, 1.5 * link, 1},
		"NICs of a server with 32 of those": {32, 3 * link, 8},
	} {
		assert.Equal(t, c.lanes, newDivider(t, 8, c.processors, c.writeRate, link).lanesUsed(400), name)
	}
}

func TestDivisionResumesWhenTheCPUIsFree(t *testing.T) {
	const link = 25e9 / 8
	d := newDivider(t, 8, 2, 1.5*link, link)
	require.Equal(t, 1, d.lanesUsed(400))
	d.writeRate = 100 * link
	assert.Equal(t, 8, d.lanesUsed(200))
}

// A part of a slow lane takes milliseconds, beside which its system calls do not count.
func TestSlowLanesAreAllUsedOnABusyNode(t *testing.T) {
	d := newDivider(t, 8, 2, 1e15, 100e6/8)
	d.lanesUsed(50)
	d.s.cpu.load = 1
	assert.Equal(t, 8, d.lanesUsed(1))
}

func TestChunksFollowTheShareAndGrowBesideOtherOperations(t *testing.T) {
	const KiB, MiB = 1 << 10, 1 << 20
	for _, c := range []struct {
		size, lanes, open int
		want              []int // the first chunks of the first lane
	}{
		{4 * MiB, 1, 1, []int{2 * MiB}}, {MiB, 8, 1, []int{128 * KiB}}, {256 * KiB, 8, 1, []int{64 * KiB}},
		{12 * MiB, 4, 1, []int{2 * MiB}}, {MiB, 8, 17, []int{512 * KiB}},
	} {
		d := newDivider(t, c.lanes, 2, 1e15, 1e10)
		for _, g := range d.lanes {
			g.lane.Rate = 16000 * MiB
		}
		for range c.open {
			d.start(c.size)
		}
		assert.Equal(t, c.want, d.round()[0][:len(c.want)], "%+v", c)
	}
}
