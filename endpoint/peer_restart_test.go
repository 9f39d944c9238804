package endpoint

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// This file tests peers that restart, and frames of their earlier processes that are still in flight.

// incarnation is one incarnation of a scripted dialer, with its own session.
type incarnation struct {
	c                    *caller
	session, incarnation []byte
	key                  []byte
}

func (c *caller) newIncarnation(n byte) *incarnation {
	l := &incarnation{c: c, session: bytes.Repeat([]byte{n}, wire.SessionSize), incarnation: bytes.Repeat([]byte{n}, wire.NodeIDSize)}
	l.key = session.Key(c.secret, nil, l.session)
	return l
}

// join runs a whole handshake with a first hello, and returns the answer's code.
func (l *incarnation) join(t testing.TB, g uint64) wire.RefusalCode {
	t.Helper()
	l.c.key = l.key
	_, a := l.c.join(t, func(h *wire.Hello) { h.Session, h.Incarnation, h.Generation = l.session, l.incarnation, g })
	return a.GetCode()
}

// sendFirstHello sends a first hello in reply to a challenge, and returns the answer's code.
func (l *incarnation) sendFirstHello(t testing.TB, conn rail.Conn, ch *wire.Challenge) wire.RefusalCode {
	t.Helper()
	h := l.c.hello(ch)
	h.Session, h.Incarnation = l.session, l.incarnation
	h.Mac = session.HelloProof(l.key, ch, h)
	say(t, conn, wire.KindHello, h)
	a := &wire.Answer{}
	require.NoError(t, wire.ReadHandshake(conn, wire.KindAnswer, a))
	return a.GetCode()
}

// A peer loses power, so its connection stays open but silent. Its next incarnation is refused while the old one still counts as alive,
// and replaces it afterwards. Otherwise the old session would last as long as the kernel keeps the socket.
func TestRestartedPeerReplacesItsSilentSession(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		bd := secretBed(t, kind)
		c := newCaller(bd)
		require.Equal(t, wire.RefusalCode_OK, c.newIncarnation(10).join(t, 1))
		var old *Endpoint
		eventually(t, "the session is up", func() (bool, any) {
			old = bd.b.peer(c.node)
			return old != nil && len(old.Rails()) == 1 && old.Rails()[0].State == rail.Up, nil
		})
		next := c.newIncarnation(11)
		require.Equal(t, wire.RefusalCode_OLD_SESSION_ALIVE, next.join(t, 1))
		require.NoError(t, old.Err())
		eventually(t, "the new life is taken", func() (bool, any) {
			time.Sleep(100 * time.Millisecond) // each attempt keeps a connection until the test ends
			return next.join(t, 1) == wire.RefusalCode_OK, old.Rails()
		})
		require.ErrorIs(t, old.Err(), rma.ErrPeerRestarted)
		require.Len(t, bd.b.downCauses(), 1)
	})
}

// A process sends a hello and dies, and the hello arrives after its successor has opened a session. It must not end that session, even if
// none of its rails is up yet.
func TestLateHelloFromDeadProcessEndsNoSession(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		bd := secretBed(t, kind)
		c := newCaller(bd)
		before, after := c.newIncarnation(10), c.newIncarnation(11)
		late := call(t, bd)
		old := readChallenge(t, late)
		fresh := call(t, bd)
		require.Equal(t, wire.RefusalCode_OK, after.sendFirstHello(t, fresh, readChallenge(t, fresh)))
		e := bd.b.peer(c.node)
		require.Equal(t, wire.RefusalCode_BUSY, before.sendFirstHello(t, late, old))
		require.NoError(t, e.Err())
		require.Same(t, e, bd.b.peer(c.node))
		require.Equal(t, wire.RefusalCode_OK, after.join(t, 3), "it goes on")
		// An incarnation that is challenged from now on must be a later one, so it is accepted.
		eventually(t, "the third life is taken", func() (bool, any) {
			time.Sleep(100 * time.Millisecond) // each attempt keeps a connection until the test ends
			return c.newIncarnation(12).join(t, 1) == wire.RefusalCode_OK, e.Rails()
		})
		require.ErrorIs(t, e.Err(), rma.ErrPeerRestarted)
	})
}

// A delayed first hello must not reopen a session that this end has closed, because the other end may still be using it.
func TestAnEndedSessionIsNotOpenedAgain(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		bd := secretBed(t, kind)
		c := newCaller(bd)
		l := c.newIncarnation(10)
		require.Equal(t, wire.RefusalCode_OK, l.join(t, 1))
		bd.b.peer(c.node).end(rma.ErrEndpointDown)
		require.Equal(t, wire.RefusalCode_UNKNOWN_SESSION, l.join(t, 3))
		require.Nil(t, bd.b.peer(c.node))
		require.Equal(t, wire.RefusalCode_OK, c.newIncarnation(11).join(t, 1))
	})
}
