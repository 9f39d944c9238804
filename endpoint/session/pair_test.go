package session

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
	"railyard/wire/feature"
)

// seeded is a deterministic source of region tokens.
type seeded struct{ *rand.Rand }

func (e seeded) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(e.Uint32())
	}
	return len(b), nil
}

func newTable() *rma.Table { return rma.NewTable(seeded{rand.New(rand.NewPCG(1, 2))}, 0) }

// pair connects two sessions by one in-memory lane. Side 0 is the opener. It does not allocate once it is warm, so benchmarks use it too.
type pair struct {
	reads   [2]int // read calls so far, at each side
	tb      testing.TB
	now     time.Duration
	s       [2]*Session
	g       [2]*Generation
	plan    rma.Gather
	scatter rma.Scatter
	wire    []byte
	effects []Effect
	done    int
	locked  [2]time.Duration // spent in the calls of each side that need the lock
	paused  func()           // called at each pause, before Work
	cut     func(n int) int  // how many of n bytes a read or write transfers; nil: all
}

func newPair(tb testing.TB, regions *rma.Table) *pair { return newPairUnder(tb, regions, Terms{}) }

func newPairUnder(tb testing.TB, regions *rma.Table, terms Terms) *pair {
	tb.Helper()
	p := &pair{tb: tb, now: time.Second}
	for i, table := range []*rma.Table{newTable(), regions} {
		s, err := New(Config{Opener: i == 0}, table)
		require.NoError(tb, err)
		p.s[i] = s
		p.g[i] = s.Lane(0).AttachUnder(p.now, 3, nil, terms)
	}
	p.settle()
	return p
}

// settle carries out effects and moves bytes until nothing is left to do.
func (p *pair) settle() {
	for moved := true; moved; {
		moved = false
		for i := range p.s {
			p.carryOut(i)
			moved = p.move(i) || moved
			p.carryOut(1 - i)
		}
	}
}

// ping exchanges a heartbeat, so that the next writes of side 0 need none.
func (p *pair) ping() {
	p.s[0].Beat(p.now, p.g[0])
	p.settle()
}

// since adds the time from start to the locked time of side i.
func (p *pair) since(i int, start time.Time) { p.locked[i] += time.Since(start) }

func (p *pair) carryOut(i int) {
	defer p.since(i, time.Now())
	p.g[i].batch.flush(false)
	p.effects = p.s[i].Effects(p.effects)
	for k := range p.effects {
		switch fx := &p.effects[k]; fx.Kind {
		case Offered:
			p.s[i].Accept(p.now, fx.Gen, fx.Op)
		case Completed:
			p.done++
		default:
		}
	}
}

// move makes one write at side i and feeds it to the other side. It reports whether there was anything to write.
func (p *pair) move(i int) bool {
	p.now += time.Microsecond
	start := time.Now()
	if !p.g[i].tx.token || !p.g[i].Fill(p.now, &p.plan) {
		return false
	}
	p.since(i, start)
	p.plan.Seal()
	if p.wire = p.wire[:0]; p.g[i].Capture() {
		for _, b := range p.plan.Bufs {
			p.wire = append(p.wire, b...)
		}
	}
	if p.cut != nil {
		p.wire = p.wire[:p.cut(len(p.wire))]
	}
	start = time.Now()
	if err := p.g[i].Wrote(p.now, &p.plan, len(p.wire)); err != nil {
		p.tb.Fatal(err)
	}
	p.since(i, start)
	for came := p.wire; len(came) > 0; {
		came = came[p.read(1-i, came):]
	}
	return true
}

// read makes one read call at side i, and returns how many bytes it took.
func (p *pair) read(i int, came []byte) int {
	to, start := p.g[i], time.Now()
	if err := to.Want(p.now, &p.scatter); err != nil {
		p.tb.Fatal(err)
	}
	p.since(i, start)
	p.reads[i]++
	if p.cut != nil {
		came = came[:p.cut(len(came))]
	}
	n := p.scatter.Spread(came)
	p.scatter.Tally(n)
	start = time.Now()
	ds, err := to.Got(p.now, &p.scatter, n)
	for to.Paused() {
		if p.since(i, start); p.paused != nil {
			p.paused()
		}
		to.Work()
		start = time.Now()
		ds, err = to.Resume(p.now)
	}
	for err == nil && len(ds) > 0 {
		for k := range ds {
			p.s[i].Consumed(p.now, ds[k].Cost)
		}
		ds, err = to.Delivered(p.now)
	}
	if p.since(i, start); err != nil {
		p.tb.Fatal(err)
	}
	return n
}

// newSummedPair is newPairWithRegion with checksums.
func newSummedPair(tb testing.TB, size int) (*pair, *rma.Region) {
	return newPairWithRegion(tb, size, Terms{Checksums: true})
}

// newPairWithRegion returns a pair, and a readable and writable region at side 1.
func newPairWithRegion(tb testing.TB, size int, terms Terms) (*pair, *rma.Region) {
	regions := newTable()
	region, err := regions.Register(make([]byte, size), rma.RemoteWrite|rma.RemoteRead)
	require.NoError(tb, err)
	return newPairUnder(tb, regions, terms), region
}

func (p *pair) start(o *Op, region *rma.Region) {
	o.Region, o.Token = region.Key().Region(), region.Key().Token()
	p.s[0].Start(p.now, o)
	p.carryOut(0)
}

// written makes one write at side 0, and returns its bytes without delivering them.
func (p *pair) written() []byte {
	require.True(p.tb, filled(p.g[0], p.now, &p.plan))
	p.plan.Seal()
	b := slices.Concat(p.plan.Bufs...)
	require.NoError(p.tb, p.g[0].Wrote(p.now, &p.plan, len(b)))
	return b
}

// newFastPair is newPairWithRegion with a lane that counts as fast, and so uses the largest chunks.
func newFastPair(tb testing.TB, size int) (*pair, *rma.Region) {
	p, region := newPairWithRegion(tb, size, Terms{})
	for _, s := range p.s {
		s.Lane(0).Rate = 16e9
	}
	return p, region
}

func pattern(seed, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(seed*31 + i*7 + i>>8)
	}
	return b
}

// newAgreedPair returns a pair that has agreed on some features, and a region at side 1 that is filled with sevens.
func newAgreedPair(tb testing.TB, size int, sums bool, features feature.Set) (*pair, *rma.Region) {
	regions := newTable()
	region, err := regions.Register(bytes.Repeat([]byte{7}, size), rma.RemoteWrite|rma.RemoteRead)
	require.NoError(tb, err)
	p := newPairUnder(tb, regions, Terms{Checksums: sums})
	for _, s := range p.s {
		s.SetProtocol(feature.Protocol{Version: wire.Version, Features: features})
	}
	return p, region
}

func (p *pair) startOn(region *rma.Region, kind OpKind, size int) *Op {
	o := &Op{Kind: kind, Region: region.Key().Region(), Token: region.Key().Token(), Data: make([]byte, size)}
	p.s[0].Start(p.now, o)
	return o
}

// oneWay sends what side i has queued.
func (p *pair) oneWay(i int) {
	p.carryOut(i)
	p.move(i)
}

func newPairWith(t *testing.T, features feature.Set) *pair {
	t.Helper()
	p := newPair(t, newTable())
	for _, s := range p.s {
		s.SetProtocol(feature.Protocol{Version: 1, Features: features})
	}
	return p
}

// arrive feeds bytes to side 1, and returns the targets of the messages that it delivers.
func (p *pair) arrive(b []byte) (targets []string, err error) {
	for g := p.g[1]; len(b) > 0 && err == nil; {
		require.NoError(p.tb, g.Want(p.now, &p.scatter))
		n := p.scatter.Spread(b)
		b = b[n:]
		var ds []Delivery
		for ds, err = received(g, p.now, &p.scatter, n); len(ds) > 0; ds, err = g.Delivered(p.now) {
			for _, d := range ds {
				targets = append(targets, d.Target.S)
			}
		}
	}
	return targets, err
}

// filled is Fill, followed by the copies that a writer makes without the lock.
func filled(g *Generation, now time.Duration, plan *rma.Gather) bool {
	return g.Fill(now, plan) && g.Capture()
}

// received is Got, followed by the work that a reader does without the lock.
func received(g *Generation, now time.Duration, in *rma.Scatter, n int) (ds []Delivery, err error) {
	for ds, err = g.Got(now, in, n); g.Paused(); ds, err = g.Resume(now) {
		g.Work()
	}
	return ds, err
}
