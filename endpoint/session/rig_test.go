package session

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// rig connects two sessions by several lanes, of which the first are one-sided. RDMA writes stay open, and registrations stay unanswered,
// until the test completes them.
type rig struct {
	t        *testing.T
	now      time.Duration
	s        [2]*Session
	gens     map[wire.RailID]*[2]*Generation
	regions  *rma.Table
	region   *rma.Region
	posted   map[*Generation][]rma.Place
	wanted   []Effect
	unmaps   []*rma.Mapping
	outcomes map[*Op][]error
	killed   []*Generation
	keys     uint32
	revoked  int         // registrations that were released
	stopped  *Generation // its writes are dropped
}

func newRig(t *testing.T, oneSided, streams int) *rig {
	t.Helper()
	h := &rig{t: t, now: time.Second, regions: newTable(), gens: make(map[wire.RailID]*[2]*Generation),
		posted: make(map[*Generation][]rma.Place), outcomes: make(map[*Op][]error)}
	var err error
	h.region, err = h.regions.Register(make([]byte, 1<<20), rma.RemoteWrite)
	require.NoError(t, err)
	for i, regions := range []*rma.Table{newTable(), h.regions} {
		h.s[i], err = New(Config{Opener: i == 0, MinChunk: 64 << 10, MaxChunk: 64 << 10}, regions)
		require.NoError(t, err)
	}
	for k := range oneSided + streams {
		ends := new([2]*Generation)
		for i := range ends {
			if lane := h.s[i].Lane(wire.RailID(k)); k < oneSided {
				ends[i] = lane.AttachUnder(h.now, 3, nil, Terms{OneSided: true})
			} else {
				ends[i] = lane.Attach(h.now, 3, nil)
			}
		}
		h.gens[wire.RailID(k)] = ends
	}
	h.settle()
	return h
}

// settle carries out effects and moves bytes until nothing is left to do. It only records MapWanted, for register.
func (h *rig) settle() {
	for range 1000 {
		moved := false
		for i := range h.s {
			h.carryOut(i)
			for k := range len(h.gens) {
				moved = h.move(i, h.gens[wire.RailID(k)]) || moved
			}
		}
		if !moved && !h.s[0].HasEffects() && !h.s[1].HasEffects() {
			return
		}
	}
	h.t.Fatal("the sessions never become idle")
}

func (h *rig) carryOut(i int) {
	for _, l := range h.s[i].lanes.byID {
		if l != nil && l.current != nil {
			l.current.batch.flush(false)
		}
	}
	for _, fx := range h.s[i].Effects(nil) {
		switch fx.Kind {
		case Offered:
			h.s[i].Accept(h.now, fx.Gen, fx.Op)
		case Completed:
			h.outcomes[fx.Op] = append(h.outcomes[fx.Op], fx.Err)
		case MapWanted:
			h.wanted = append(h.wanted, fx)
		case Unmap:
			h.unmaps = append(h.unmaps, fx.Mapping)
			fx.Mapping.Release()
		case Killed:
			h.killed = append(h.killed, fx.Gen)
		default:
		}
	}
}

// move makes one write at side i of a lane and feeds it to the other end. It does nothing if either end is fenced.
func (h *rig) move(i int, ends *[2]*Generation) bool {
	h.now += time.Microsecond
	from, to := ends[i], ends[1-i]
	var plan rma.Gather
	if !from.tx.token || from.Fenced() || to.Fenced() || !filled(from, h.now, &plan) {
		return false
	}
	h.posted[from] = append(h.posted[from], slices.Clone(plan.Places)...)
	bytes := slices.Concat(plan.Bufs...)
	require.NoError(h.t, from.Wrote(h.now, &plan, len(bytes)))
	if from != h.stopped {
		h.arrive(to, bytes)
	}
	return true
}

func (h *rig) arrive(to *Generation, bytes []byte) {
	for len(bytes) > 0 {
		var sc rma.Scatter
		require.NoError(h.t, to.Want(h.now, &sc))
		n := sc.Spread(bytes)
		ds, err := received(to, h.now, &sc, n)
		for err == nil && len(ds) > 0 {
			ds, err = to.Delivered(h.now)
		}
		require.NoError(h.t, err)
		bytes = bytes[n:]
	}
}

// register answers the oldest MapWanted with the next key. It reports whether the session rejected that key as recycled.
func (h *rig) register() bool {
	fx := h.wanted[0]
	r := Registration{Region: fx.Region, Address: 1 << 20}
	h.keys++
	r.Key = h.keys
	r.Mapping, r.Err = fx.Region.Map(func([]byte) (func(), error) { return func() { h.revoked++ }, nil })
	if fx.Gen.Mapped(h.now, r) {
		r.Mapping.Release()
		return true
	}
	h.wanted = h.wanted[1:]
	h.settle()
	return false
}

func (h *rig) put(n int, change func(*Op)) *Op {
	key := h.region.Key()
	o := &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, n)}
	if change != nil {
		change(o)
	}
	h.s[0].Start(h.now, o)
	h.settle()
	return o
}

// outcome requires that the operation has completed exactly once, and returns its error.
func (h *rig) outcome(o *Op) error {
	h.t.Helper()
	h.settle()
	require.Len(h.t, h.outcomes[o], 1, "outcomes of operation %d", o.ID)
	return h.outcomes[o][0]
}

func (h *rig) requireOpen(o *Op, why string) {
	h.t.Helper()
	h.settle()
	require.Empty(h.t, h.outcomes[o], why)
}
