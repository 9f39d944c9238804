package endpoint

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// idleConn is a connection whose bytes the test moves by hand.
type idleConn struct{ rail.Conn }

func (idleConn) Kick()                {}
func (idleConn) WriteNow()            {}
func (idleConn) Kill()                {}
func (idleConn) Close()               {}
func (idleConn) Unacked() (int, bool) { return 0, false }

// A transport without an HCA cannot register memory. It refuses the peer's request for a remote key, and the put is sent in frames.
func TestRemoteKeyRequestIsRefusedWithoutAnHCA(t *testing.T) {
	g := newGround(t, railtest.KindPipe, 1)
	node := launch(t, g, g.near)
	e, err := node.create(t.Context(), "peer:1", false, func(*Endpoint) {})
	require.NoError(t, err)
	region := node.register(t, 1<<20, rma.RemoteWrite)
	mine := &link{e: e}
	mine.generation, mine.conn = 3, idleConn{}
	mine.g = e.s.Lane(0).AttachUnder(0, 3, mine, session.Terms{OneSided: true})

	s, err := session.New(session.Config{Opener: true}, rma.NewTable(nil, 0))
	require.NoError(t, err)
	theirs := s.Lane(0).AttachUnder(0, 3, nil, session.Terms{OneSided: true})
	op := &session.Op{Kind: session.Put, Region: region.Key().Region(), Token: region.Key().Token(), Data: slices.Repeat([]byte{7}, 1<<20)}
	s.Start(0, op)
	var ended []error
	for range 1000 {
		for _, f := range s.Effects(nil) {
			switch f.Kind {
			case session.Offered:
				s.Accept(0, f.Gen, f.Op)
			case session.Completed:
				ended = append(ended, f.Err)
			default:
			}
		}
		feed(t, func(out *rma.Gather) bool { return theirs.Fill(0, out) && theirs.Capture() }, mine,
			func(out *rma.Gather, n int) error { return theirs.Wrote(0, out, n) })
		feed(t, mine.Fill, bareReader{theirs}, mine.Wrote)
	}
	require.Equal(t, []error{nil}, ended)
	require.Equal(t, op.Data, region.Bytes())
	require.Zero(t, e.Stats().Refused)
}

// bareReader is the reading side of a generation that has no endpoint.
type bareReader struct{ g *session.Generation }

func (h bareReader) Want(in *rma.Scatter) error { return h.g.Want(0, in) }
func (h bareReader) Got(in *rma.Scatter, n int) error {
	_, err := received(h.g, in, n)
	return err
}

// received is Got, followed by the work that a reader does without the lock.
func received(g *session.Generation, in *rma.Scatter, n int) (batch []session.Delivery, err error) {
	for batch, err = g.Got(0, in, n); g.Paused(); batch, err = g.Resume(0) {
		g.Work()
	}
	return batch, err
}

// feed passes the bytes of one write from a sender to a receiver.
func feed(t *testing.T, fill func(*rma.Gather) bool, to interface {
	Want(in *rma.Scatter) error
	Got(in *rma.Scatter, n int) error
}, wrote func(*rma.Gather, int) error) {
	t.Helper()
	var out rma.Gather
	if !fill(&out) {
		return
	}
	require.Empty(t, out.Places, "a key was told")
	bytes := slices.Concat(out.Bufs...)
	require.NoError(t, wrote(&out, len(bytes)))
	for len(bytes) > 0 {
		var in rma.Scatter
		require.NoError(t, to.Want(&in))
		n := in.Spread(bytes)
		require.NoError(t, to.Got(&in, n))
		bytes = bytes[n:]
	}
}
