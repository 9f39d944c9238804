package session

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// A read that was in progress when the session closed may still bring frames. They could never be acknowledged, so they must not be
// applied.
func TestReadInProgressAppliesNothingAfterClose(t *testing.T) {
	h := newRig(t, 0, 1)
	near, far := h.gens[0][0], h.gens[0][1]
	require.NoError(t, h.s[0].Send(h.now, &Message{Target: h.s[0].Intern("target"), Type: h.s[0].Intern("type"), Payload: []byte("late")}))
	var plan rma.Gather
	require.True(t, filled(near, h.now, &plan))
	bytes := slices.Concat(plan.Bufs...)
	require.NoError(t, near.Wrote(h.now, &plan, len(bytes)))

	applied := far.acks.applied
	var sc rma.Scatter
	require.NoError(t, far.Want(h.now, &sc))
	n := copy(sc.First, bytes)
	require.Equal(t, len(bytes), n)
	h.s[1].Close(h.now, errors.New("over"))
	require.False(t, far.IsQuiet(), "a call is open")
	deliveries, err := received(far, h.now, &sc, n)
	require.NoError(t, err)
	require.Empty(t, deliveries)
	require.Equal(t, applied, far.acks.applied)
	require.True(t, far.IsQuiet())
	require.ErrorIs(t, far.Want(h.now, &sc), ErrFenced)
}

// Puts of up to copiedOpSize share reads. A larger one is read directly into its region, one chunk and the next header per call.
func TestMediumPutsShareReadCalls(t *testing.T) {
	regions := newTable()
	region, err := regions.Register(make([]byte, 1<<20), rma.RemoteWrite)
	require.NoError(t, err)
	key := region.Key()
	for name, c := range map[string]struct{ size, puts, least, most int }{
		"4 KiB":   {size: 4 << 10, puts: 64, least: 2, most: 4},
		"64 KiB":  {size: 64 << 10, puts: 32, least: 4, most: 10},
		"256 KiB": {size: 256 << 10, puts: 8, least: 32, most: 33}, // in chunks of 64 KiB, since nothing was measured yet
	} {
		p := newPair(t, regions)
		for range c.puts {
			p.s[0].Start(p.now, &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, c.size)})
		}
		p.settle()
		require.GreaterOrEqual(t, p.reads[1], c.least, name)
		require.LessOrEqual(t, p.reads[1], c.most, name)
	}
}

func TestReaderPollsOnlyAfterLightTraffic(t *testing.T) {
	regions := newTable()
	region, err := regions.Register(make([]byte, 1<<20), rma.RemoteWrite)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		messages, put, puts int
		soon                bool
	}{
		"one message":   {messages: 1, soon: true},
		"many messages": {messages: 1000},
		"a small put":   {put: 8, puts: 1, soon: true},
		"small puts":    {put: 1 << 10, puts: 32, soon: true},
		"a put":         {put: 64 << 10, puts: 1, soon: true},
		"a large put":   {put: 1 << 20, puts: 1},
	} {
		p := newPair(t, regions)
		m := &Message{Target: p.s[0].Intern("target"), Type: p.s[0].Intern("type"), Payload: make([]byte, 64)}
		for range c.messages {
			require.NoError(t, p.s[0].Send(p.now, m))
		}
		for range c.puts {
			key := region.Key()
			p.s[0].Start(p.now, &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, c.put)})
			p.carryOut(0)
		}
		require.True(t, p.move(0), name)
		var next rma.Scatter
		require.NoError(t, p.g[1].Want(p.now, &next))
		require.Equal(t, c.soon, next.Soon, name)
	}
}

// Callers that wait for a few pages each do not make the rail busy.
func TestReaderPollsForTheAckOfAPageInFlight(t *testing.T) {
	regions := newTable()
	region, err := regions.Register(make([]byte, 1<<20), rma.RemoteWrite)
	require.NoError(t, err)
	for size, soon := range map[int]bool{4 << 10: true, 32 << 10: false} {
		p, key := newPair(t, regions), region.Key()
		put := func() {
			p.s[0].Start(p.now, &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, size)})
			p.carryOut(0)
		}
		put()
		require.True(t, p.move(0))
		put()
		var plan rma.Gather
		require.True(t, filled(p.g[0], p.now, &plan))
		require.NoError(t, p.g[0].Wrote(p.now, &plan, plan.Size()))
		require.True(t, p.move(1))
		var next rma.Scatter
		require.NoError(t, p.g[0].Want(p.now, &next))
		require.Equal(t, soon, next.Soon, size)
	}
}

// An Ack frees capacity on a full lane. The reader then writes queued small puts itself, but leaves bulk to the writer.
func TestReaderWritesOnlySmallOperationsInline(t *testing.T) {
	regions := newTable()
	region, err := regions.Register(make([]byte, 4<<10), rma.RemoteWrite)
	require.NoError(t, err)
	key := region.Key()
	for size, inline := range map[int]bool{8: true, 4 << 10: false} {
		p := newPair(t, regions)
		for range maxChunksInFlight + 1 {
			p.s[0].Start(p.now, &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, size)})
		}
		p.carryOut(0)
		for p.move(0) { // until the lane is full
		}
		require.False(t, p.g[0].tx.token)
		p.carryOut(1)
		require.True(t, p.move(1), "the acknowledgement")
		wakes := 0
		for _, fx := range p.s[0].Effects(nil) {
			if fx.Kind == Wake {
				require.Equal(t, inline, fx.Inline, "puts of %d bytes", size)
				wakes++
			}
		}
		require.Equal(t, 1, wakes)
	}
}

func TestReadersErrorStaysTheCauseWhateverFencesTheGeneration(t *testing.T) {
	for name, fence := range map[string]func(*Generation){
		"the peer retires it": func(g *Generation) {
			require.NoError(t, g.s.lanes.handleRetired(nil, &wire.Retired{Rail: g.lane.ID, Generation: g.ID}))
		},
		"the peer dials again": func(g *Generation) { g.lane.FenceOlder(g.s.now, g.ID+1, ErrReplaced) },
		"a write fails":        func(g *Generation) { g.s.Lost(g.s.now, g, errors.New("broken pipe")) },
	} {
		h := newRig(t, 0, 2)
		g := h.gens[0][1]
		var sc rma.Scatter
		require.NoError(t, g.Want(h.now, &sc))
		_, err := received(g, h.now, &sc, sc.Spread(bytes.Repeat([]byte{0xff}, 64)))
		require.Error(t, err)
		fence(g)
		require.ErrorIs(t, g.life.cause, err, name)
	}
}
