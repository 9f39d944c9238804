package endpoint

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/rail/railtest"
	"railyard/rma"
)

// BenchmarkSendAndWrite measures a small message's calls under the endpoint's lock, from Send to its acknowledgement.
func BenchmarkSendAndWrite(b *testing.B) {
	g := newGround(b, railtest.KindPipe, 1)
	e, here, there, s := benchPair(b, g, rma.NewTable(nil, 0))
	m := &outbound.Message{Target: outbound.NewName("target"), Type: outbound.NewName("type"), Payload: make([]byte, 64)}
	var out, back rma.Gather
	var fx []session.Effect
	b.ReportAllocs()
	for b.Loop() {
		if err := e.send(m); err != nil {
			b.Fatal(err)
		}
		move(b, here, there, &out)
		s.Tick(1 << 40)
		fx = s.Effects(fx)
		move(b, there, here, &back)
	}
}

// BenchmarkRowOfPuts measures the calls under the endpoint's lock for 256 small puts, from their start to their acknowledgement.
func BenchmarkRowOfPuts(b *testing.B) {
	table := rma.NewTable(rand.Reader, 0)
	region, err := table.Register(make([]byte, 1<<12), rma.RemoteWrite)
	require.NoError(b, err)
	e, here, there, s := benchPair(b, newGround(b, railtest.KindPipe, 1), table)
	key, data := region.Key(), make([]byte, 8)
	ring := make([]*rma.Op, 256)
	var out, back rma.Gather
	var fx []session.Effect
	b.ReportAllocs()
	for b.Loop() {
		for i := range ring {
			ring[i] = e.StartPut(key, uint64(i)*8, data)
		}
		move(b, here, there, &out)
		s.Tick(1 << 40)
		fx = s.Effects(fx)
		move(b, there, here, &back)
		for _, op := range ring {
			if !op.Finished() || op.Err() != nil {
				b.Fatal(op)
			}
		}
	}
}

// benchPair returns an endpoint and both ends of its connection to a bare session, for use with move.
func benchPair(b *testing.B, g *ground, regions *rma.Table) (e *Endpoint, here, there end, s *session.Session) {
	node := launch(b, g, g.near)
	e, err := node.create(b.Context(), "peer:1", false, func(*Endpoint) {})
	require.NoError(b, err)
	mine := benchLink(e)
	s, err = session.New(session.Config{Opener: true}, regions)
	require.NoError(b, err)
	theirs := s.Lane(0).Attach(0, 3, nil)
	there = end{fill: func(out *rma.Gather) bool { return theirs.Fill(0, out) && theirs.Capture() },
		wrote: func(out *rma.Gather, n int) error { return theirs.Wrote(0, out, n) },
		want:  func(in *rma.Scatter) error { return theirs.Want(0, in) }, got: receiveAndCredit(s, theirs)}
	return e, end{fill: mine.Fill, wrote: mine.Wrote, want: mine.Want, got: mine.Got}, there, s
}

// BenchmarkIdleLink measures the cost of asking an idle link for data to write.
func BenchmarkIdleLink(b *testing.B) {
	g := newGround(b, railtest.KindPipe, 1)
	node := launch(b, g, g.near)
	e, err := node.create(b.Context(), "peer:1", false, func(*Endpoint) {})
	require.NoError(b, err)
	l := benchLink(e)
	var out rma.Gather
	b.ReportAllocs()
	for b.Loop() {
		if l.Fill(&out) {
			_ = l.Wrote(&out, out.Size())
		}
	}
}

// BenchmarkPutSmall measures 8-byte puts over loopback with many in flight. Both ends run in this process.
func BenchmarkPutSmall(b *testing.B) {
	near, far := startNode(b, 1), startNode(b, 1)
	e := connect(b, near, far)
	region, err := far.Regions().Register(make([]byte, 1<<12), rma.RemoteWrite)
	require.NoError(b, err)
	key := region.Key()
	data := make([]byte, 8)
	ring := make([]*rma.Op, 256)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if op := ring[i%len(ring)]; op != nil {
			if !op.Finished() {
				<-op.Done()
			}
			if op.Err() != nil {
				b.Fatal(op.Err())
			}
		}
		ring[i%len(ring)] = e.StartPut(key, uint64(i%512)*8, data)
	}
	require.NoError(b, e.Flush(b.Context()))
}

// end is one side of a connection.
type end struct {
	fill  func(*rma.Gather) bool
	wrote func(*rma.Gather, int) error
	want  func(*rma.Scatter) error
	got   func(*rma.Scatter, int) error
}

// receiveAndCredit returns a function that passes received bytes to the session and returns their credit.
func receiveAndCredit(s *session.Session, g *session.Generation) func(in *rma.Scatter, n int) error {
	return func(in *rma.Scatter, n int) error {
		d, err := received(g, in, n)
		for len(d) > 0 && err == nil {
			for i := range d {
				s.Consumed(0, d[i].Cost)
			}
			d, err = g.Delivered(0)
		}
		return err
	}
}

// move transfers everything that one end has to write to the other.
func move(b *testing.B, from, to end, out *rma.Gather) {
	for from.fill(out) {
		for _, buf := range out.Bufs {
			for len(buf) > 0 {
				var in rma.Scatter
				if err := to.want(&in); err != nil {
					b.Fatal(err)
				}
				n := in.Spread(buf)
				buf = buf[n:]
				if err := to.got(&in, n); err != nil {
					b.Fatal(err)
				}
			}
		}
		if err := from.wrote(out, out.Size()); err != nil {
			b.Fatal(err)
		}
	}
}

func benchLink(e *Endpoint) *link {
	l := &link{e: e}
	l.generation, l.conn = 3, idleConn{}
	l.g = e.s.Lane(0).Attach(e.m.now(), 3, l)
	return l
}
