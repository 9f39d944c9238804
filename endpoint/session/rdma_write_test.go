package session

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

func TestRDMAPutWaitsForKeyAndCompletions(t *testing.T) {
	h := newRig(t, 1, 0)
	g := h.gens[0][0]
	o := h.put(130<<10, func(o *Op) { o.Offset = 4096 })
	require.Len(t, h.wanted, 1, "one key request per region")
	require.Empty(t, h.posted[g], "no RDMA write is posted without a key")
	require.False(t, h.register())
	places := h.posted[g]
	require.Len(t, places, 3)
	require.Equal(t, uint64(1<<20+4096), places[0].Address)
	require.Equal(t, uint64(1<<20+4096+64<<10), places[1].Address)
	require.Len(t, places[2].Source, 2<<10)
	require.Zero(t, g.out.acked-g.out.sent, "the peer has counted them")
	h.requireOpen(o, "the HCA may still read its source")
	require.NoError(t, g.Placed(h.now, 2))
	h.requireOpen(o, "one write is open")
	require.NoError(t, g.Placed(h.now, 1))
	require.NoError(t, h.outcome(o))

	h.put(64<<10, nil)
	require.Empty(t, h.wanted, "the key is known")
	require.Error(t, g.Placed(h.now, 2), "only one write is open")
	require.Error(t, g.Placed(h.now, -1))
}

func TestRDMABytesAreCountedAtBothEnds(t *testing.T) {
	h := newRig(t, 1, 0)
	h.put(130<<10, nil)
	require.False(t, h.register())
	h.settle()
	out, in := h.s[0].Stats().BytesOut, h.s[1].Stats().BytesIn
	require.Greater(t, out, uint64(130<<10))
	require.Equal(t, out, in, "all bytes have arrived")
	require.Equal(t, out, h.s[0].Lane(0).BytesOut)
	require.Equal(t, in, h.s[1].Lane(0).BytesIn)
}

func TestRDMAPutWithoutAccessIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Op)
		want   error
	}{
		"token":    {func(o *Op) { o.Token[3] ^= 1 }, rma.ErrUnknownRegion},
		"region":   {func(o *Op) { o.Region += 7 }, rma.ErrUnknownRegion},
		"bounds":   {func(o *Op) { o.Offset = 1<<20 - 1 }, rma.ErrBounds},
		"overflow": {func(o *Op) { o.Offset = 1<<64 - 1 }, rma.ErrBounds},
	} {
		t.Run(name, func(t *testing.T) {
			h := newRig(t, 1, 0)
			o := h.put(64<<10, c.change)
			for len(h.wanted) > 0 {
				h.register()
			}
			require.ErrorIs(t, h.outcome(o), c.want)
			require.Empty(t, h.posted[h.gens[0][0]], "a refused write would break the queue pair")
			require.False(t, h.gens[0][0].Fenced())
		})
	}
	t.Run("revoked before the key request", func(t *testing.T) {
		h := newRig(t, 1, 0)
		require.NoError(t, h.region.Revoke())
		require.ErrorIs(t, h.outcome(h.put(64<<10, nil)), rma.ErrRevoked)
	})
	t.Run("revoked during the registration", func(t *testing.T) {
		h := newRig(t, 1, 0)
		o := h.put(64<<10, nil)
		require.NoError(t, h.region.Revoke())
		h.register()
		require.ErrorIs(t, h.outcome(o), rma.ErrRevoked)
	})
	t.Run("revoked after the key was issued", func(t *testing.T) {
		h := newRig(t, 1, 0)
		first := h.put(64<<10, nil)
		h.register()
		require.NoError(t, h.gens[0][0].Placed(h.now, 1))
		require.NoError(t, h.outcome(first))
		require.NoError(t, h.region.Revoke())
		require.Equal(t, 1, h.revoked, "Revoke releases the registration")
		o := h.put(64<<10, nil)
		h.requireOpen(o, "its RDMA write is not complete")
		require.NoError(t, h.gens[0][0].Placed(h.now, 1))
		require.ErrorIs(t, h.outcome(o), rma.ErrRevoked)
	})
}

func TestPutFallsBackToStreamIfRegistrationFails(t *testing.T) {
	h := newRig(t, 1, 0)
	o := h.put(100<<10, nil)
	fx := h.wanted[0]
	require.False(t, fx.Gen.Mapped(h.now, Registration{Region: fx.Region, Err: errors.New("full")}))
	require.NoError(t, h.outcome(o))
	require.Empty(t, h.posted[h.gens[0][0]])

	h.wanted = nil
	require.NoError(t, h.outcome(h.put(100<<10, nil)))
	require.Empty(t, h.wanted, "the failure is remembered")
	h.now += minKeyRetry
	require.NoError(t, h.outcome(h.put(100<<10, nil)), "a put does not wait for the second attempt")
	require.False(t, h.register())
	h.put(100<<10, nil)
	require.NotEmpty(t, h.posted[h.gens[0][0]])
}

func TestSmallPutsNeedNoRemoteKey(t *testing.T) {
	h := newRig(t, 1, 0)
	require.NoError(t, h.outcome(h.put(smallOp, nil)))
	require.NoError(t, h.outcome(h.put(0, nil)))
	require.Empty(t, h.wanted)
}

// postedPut returns a put with one RDMA write that is posted and not complete, and the generation that posted it.
func postedPut(t *testing.T, oneSided, streams int) (*rig, *Op, *Generation) {
	t.Helper()
	h := newRig(t, oneSided, streams)
	key := h.region.Key()
	o := &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, 64<<10)}
	g := h.gens[0][0]
	h.s[0].Start(h.now, o)
	h.settle()
	for len(h.wanted) > 0 {
		h.register()
	}
	for k := range oneSided {
		if len(h.posted[h.gens[wire.RailID(k)][0]]) > 0 {
			g = h.gens[wire.RailID(k)][0]
		}
	}
	require.Len(t, h.posted[g], 1)
	return h, o, g
}

func TestAbandonFencesGenerationWithOpenRDMAWrite(t *testing.T) {
	h, o, g := postedPut(t, 1, 0)
	h.s[0].Cancel(h.now, o)
	h.s[0].Abandon(h.now, o)
	h.settle()
	require.True(t, g.Fenced())
	require.Contains(t, h.killed, g)
	h.requireOpen(o, "the HCA may still read its source")
	require.False(t, g.IsQuiet())
	g.Drained(h.now)
	require.NoError(t, h.outcome(o), "the peer had counted it")
	require.True(t, g.IsQuiet())
	g.Drained(h.now)
}

func TestOneSidedGenerationIsQuietOnlyOnceDrained(t *testing.T) {
	h, o, g := postedPut(t, 1, 1)
	target := h.gens[g.Lane().ID][1]
	h.s[0].Lost(h.now, g, errors.New("cable"))
	h.settle()
	require.True(t, target.Fenced() || !g.IsQuiet(), "Retired is not sent before the generation is quiet")
	g.Drained(h.now)
	h.settle()
	require.True(t, g.IsQuiet())
	require.True(t, target.Fenced(), "the peer has been told over the other lane")
	require.False(t, target.IsQuiet(), "its HCA may still write")
	require.False(t, g.life.settled)
	require.Empty(t, h.unmaps, "registrations last until the queue pair is destroyed")
	target.Drained(h.now)
	h.settle()
	require.True(t, g.life.settled)
	require.Equal(t, 1, h.revoked, "the registration ends with its generation")
	require.NoError(t, h.outcome(o))
}

// canceledPutWithOpenWrites returns a put whose cancel the target has confirmed over a stream lane, while its RDMA writes on g are open.
func canceledPutWithOpenWrites(t *testing.T) (h *rig, o *Op, g *Generation) {
	t.Helper()
	h = newRig(t, 1, 1)
	g = h.gens[0][0]
	h.put(600<<10, nil)
	h.register()
	h.settle()
	require.NoError(t, g.Placed(h.now, g.writes.posted.len()))
	h.stopped = g
	o = h.put(600<<10, nil)
	require.Positive(t, o.posted)
	h.s[0].Cancel(h.now, o)
	h.requireOpen(o, "the Verdict has arrived, but RDMA writes are open")
	require.True(t, o.cancel == cancelConfirmed)
	return h, o, g
}

func TestCanceledPutEndsWithItsLastRDMAWrite(t *testing.T) {
	h, o, g := canceledPutWithOpenWrites(t)
	require.NoError(t, g.Placed(h.now, g.writes.posted.len()))
	require.ErrorIs(t, h.outcome(o), rma.ErrCanceled)
	require.False(t, g.Fenced(), "a cancel costs no rail")
}

func TestCanceledPutWaitsForStrayWrites(t *testing.T) {
	h, o, g := canceledPutWithOpenWrites(t)
	h.s[0].Lost(h.now, g, errors.New("cable"))
	g.Drained(h.now)
	h.requireOpen(o, "the peer's queue pair may still apply what is in the network")
	require.Positive(t, o.strays)
	h.gens[0][1].Drained(h.now)
	require.ErrorIs(t, h.outcome(o), rma.ErrCanceled)
}

func TestPutWithStrayWritesIsNeverReportedCanceled(t *testing.T) {
	for name, end := range map[string]func(*rig, *Op) error{
		"abandon": func(h *rig, o *Op) error { h.s[0].Abandon(h.now, o); return rma.ErrOutcomeUnknown },
		"close":   func(h *rig, _ *Op) error { h.s[0].Close(h.now, rma.ErrEndpointDown); return rma.ErrEndpointDown },
	} {
		t.Run(name, func(t *testing.T) {
			h, o, g := canceledPutWithOpenWrites(t)
			h.s[0].Lost(h.now, g, errors.New("cable"))
			g.Drained(h.now)
			h.requireOpen(o, "it may still land")
			want := end(h, o)
			require.ErrorIs(t, h.outcome(o), want, "it cannot be called canceled")
		})
	}
}

func TestAccessErrorInvalidatesKeyOnAllLanes(t *testing.T) {
	h := newRig(t, 2, 0)
	for range 2 { // both lanes learn the key
		o := h.put(900<<10, nil)
		for len(h.wanted) > 0 {
			h.register()
		}
		for k := range 2 {
			g := h.gens[wire.RailID(k)][0]
			require.NoError(t, g.Placed(h.now, g.writes.posted.len()))
		}
		h.settle()
		for k := range 2 {
			g := h.gens[wire.RailID(k)][0]
			require.NoError(t, g.Placed(h.now, g.writes.posted.len()))
		}
		require.NoError(t, h.outcome(o))
	}
	g, other := h.gens[0][0], h.gens[1][0]
	require.Len(t, g.keys.cache, 1)
	require.Len(t, other.keys.cache, 1)
	o := h.put(900<<10, nil)
	failing := g
	if failing.writes.posted.len() == 0 {
		failing = other
	}
	require.Positive(t, failing.writes.posted.len())
	require.NoError(t, failing.PlaceFailed(h.now, 0, rma.ErrAccess))
	require.True(t, failing.Fenced())
	for _, g := range []*Generation{g, other} {
		assert.Empty(t, g.keys.cache, "nothing is posted before the owner has confirmed the key")
	}
	h.requireOpen(o, "the failed write may have been applied")
}

func TestRDMACompletionMayPrecedeWrote(t *testing.T) {
	h := newRig(t, 1, 0)
	g := h.gens[0][0]
	key := h.region.Key()
	warm := h.put(64<<10, nil)
	h.register()
	require.NoError(t, g.Placed(h.now, 1))
	require.NoError(t, h.outcome(warm))
	o := &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, 64<<10)}
	h.s[0].Start(h.now, o)
	h.carryOut(0)
	var plan rma.Gather
	require.True(t, filled(g, h.now, &plan))
	require.Len(t, plan.Places, 1)
	require.NoError(t, g.Placed(h.now, 1), "the HCA may complete a write before Wrote")
	require.NoError(t, g.Wrote(h.now, &plan, plan.Size()))
	require.Zero(t, o.posted)

	o2 := &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, 64<<10)}
	h.s[0].Start(h.now, o2)
	h.carryOut(0)
	require.True(t, filled(g, h.now, &plan))
	require.NoError(t, g.Placed(h.now, 2))
	require.Error(t, g.Wrote(h.now, &plan, plan.Size()), "more are complete than were posted")
}

func TestRDMAWriteIsPostedOnlyWithItsFrame(t *testing.T) {
	h := newRig(t, 1, 0)
	g := h.gens[0][0]
	warm := h.put(64<<10, nil)
	h.register()
	require.NoError(t, g.Placed(h.now, 1))
	require.NoError(t, h.outcome(warm))
	key := h.region.Key()
	o := &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, 300<<10)}
	h.s[0].Start(h.now, o)
	h.carryOut(0)
	var plan rma.Gather
	require.True(t, filled(g, h.now, &plan))
	require.GreaterOrEqual(t, len(plan.Places), 2)
	n := plan.Places[1].At // the second frame is not begun
	bytes := slices.Concat(plan.Bufs...)[:n]
	require.NoError(t, g.Wrote(h.now, &plan, n))
	require.Equal(t, int32(1), o.posted)
	require.Equal(t, 1, g.writes.posted.len())
	h.arrive(h.gens[0][1], bytes)
	h.settle()
	require.NoError(t, g.Placed(h.now, g.writes.posted.len()))
	require.NoError(t, h.outcome(o))
}

func TestUnexpectedRDMAFramesAreProtocolErrors(t *testing.T) {
	h := newRig(t, 1, 1)
	stream, oneSided := h.gens[1][1], h.gens[0][1]
	handle := func(g *Generation, frame []byte) error {
		head, err := wire.ParseHeader(frame)
		require.NoError(t, err)
		err = g.rx.handleFrame(head, frame, nil, 0)
		require.ErrorIs(t, err, ErrProtocol)
		return err
	}
	reply := (&wire.Mapped{Ask: 1, Length: 1}).Append(nil)
	placed := (&wire.Placed{Op: 1, Region: 1, Total: 1, Size: 1}).Append(nil)
	require.ErrorContains(t, handle(stream, (&wire.Map{Ask: 1, Region: 1}).Append(nil)), "on a stream transport")
	require.ErrorContains(t, handle(stream, reply), "on a stream transport")
	require.ErrorContains(t, handle(stream, placed), "on a stream transport")
	require.ErrorContains(t, handle(oneSided, reply), "unknown key request")
	require.ErrorContains(t, handle(oneSided, placed), "not mapped")
}

func TestAccessErrorDuringWriteInvalidatesKey(t *testing.T) {
	h := newRig(t, 2, 0)
	warm := h.put(900<<10, nil)
	for len(h.wanted) > 0 {
		h.register()
	}
	for len(h.outcomes[warm]) == 0 {
		for k := range 2 {
			g := h.gens[wire.RailID(k)][0]
			require.NoError(t, g.Placed(h.now, g.writes.posted.len()))
		}
		h.settle()
	}
	g, other := h.gens[0][0], h.gens[1][0]
	require.Len(t, other.keys.cache, 1)
	key := h.region.Key()
	h.s[0].Start(h.now, &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, 900<<10)})
	h.carryOut(0)
	var plan rma.Gather
	require.True(t, filled(g, h.now, &plan))
	require.NotEmpty(t, plan.Places)
	require.NoError(t, g.PlaceFailed(h.now, 0, rma.ErrAccess))
	require.Empty(t, other.keys.cache, "the failed write is found in the plan")
	require.NoError(t, g.Wrote(h.now, &plan, plan.Size()))
	g.Drained(h.now)
	require.True(t, g.IsQuiet())
}
