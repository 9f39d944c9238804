package endpoint

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// This file injects panics into the session, in every kind of call that takes the endpoint's lock.

// sabotage makes an endpoint's session panic. There are three degrees of damage.
type sabotage func(e *Endpoint)

var sabotages = map[string]sabotage{
	// The session is intact, so it can still report its open work.
	"sound": func(e *Endpoint) { e.locked(func(time.Duration) { panic("a bug in the session") }) },
	// Its memory is overwritten, so the next call panics, and so does closing it.
	"spoiled": func(e *Endpoint) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, l := range e.links.allAttached() {
			*l.g = session.Generation{}
		}
	},
	// The session is missing altogether.
	"gone": func(e *Endpoint) {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.s = nil
	},
}

// ambush, once armed, sabotages an endpoint at the next call of a given kind.
type ambush struct {
	at    string
	how   sabotage
	armed atomic.Bool
	hit   atomic.Int32
}

func (a *ambush) see(call string, e *Endpoint) {
	if a.at == call && a.armed.CompareAndSwap(true, false) {
		a.hit.Add(1)
		a.how(e)
	}
}

// ambushKind is a transport that triggers an ambush in the calls of its links.
type ambushKind struct {
	rail.Kind
	a *ambush
}

func (k *ambushKind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	c, err := k.Kind.Dial(ctx, local, remote)
	if err != nil {
		return nil, err
	}
	return &ambushConn{Conn: c, a: k.a}, nil
}

func (k *ambushKind) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	l, err := k.Kind.Listen(ctx, b)
	if err != nil {
		return nil, err
	}
	return &ambushListener{Listener: l, a: k.a}, nil
}

type ambushListener struct {
	rail.Listener
	a *ambush
}

func (l *ambushListener) Accept() (rail.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &ambushConn{Conn: c, a: l.a}, nil
}

type ambushConn struct {
	rail.Conn
	a *ambush
}

func (c *ambushConn) Run(l rail.Link, lost func(error)) {
	c.Conn.Run(&ambushLink{link: l.(*link), a: c.a}, lost)
}

type ambushLink struct {
	*link
	a *ambush
}

func (l *ambushLink) Fill(out *rma.Gather) bool {
	l.a.see("Fill", l.e)
	return l.link.Fill(out)
}

func (l *ambushLink) Wrote(out *rma.Gather, n int) error {
	l.a.see("Wrote", l.e)
	return l.link.Wrote(out, n)
}

func (l *ambushLink) Want(in *rma.Scatter) error {
	l.a.see("Want", l.e)
	return l.link.Want(in)
}

func (l *ambushLink) Got(in *rma.Scatter, n int) error {
	l.a.see("Got", l.e)
	return l.link.Got(in, n)
}

// ambushHost triggers an ambush during a delivery, before the session has counted the message.
type ambushHost struct {
	Host
	a *ambush
}

func (h *ambushHost) Deliver(from *Endpoint, batch []session.Delivery) {
	h.Host.Deliver(from, batch)
	h.a.see("Delivered", from)
}

func (a *ambush) install(c *Config) {
	c.Kinds = map[string]rail.Kind{railtest.KindPipe: &ambushKind{Kind: c.Kinds[railtest.KindPipe], a: a}}
	c.Host = &ambushHost{Host: c.Host, a: a}
}

// calls are the ways in which an application, a timer or an actor enters an endpoint.
var calls = map[string]func(bd *bed, e *Endpoint, c *chores){
	"Send": func(bd *bed, e *Endpoint, _ *chores) {
		err := e.sendNow(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: []byte("bug")})
		if err != nil {
			require.ErrorIs(bd.t, err, rma.ErrEndpointDown)
		}
	},
	"StartPut": func(bd *bed, e *Endpoint, c *chores) {
		region := bd.b.register(bd.t, 1, rma.RemoteWrite)
		c.handles = append(c.handles, e.StartPut(region.Key(), 0, []byte{1}))
	},
	"Ask": func(_ *bed, e *Endpoint, c *chores) { c.ask(e, func(id uint64) any { return &rma.Flush{ID: id} }) },
	"Cancel": func(_ *bed, e *Endpoint, c *chores) {
		ctx, done := context.WithTimeout(context.Background(), time.Second)
		defer done()
		for _, op := range c.handles {
			_ = op.Cancel(ctx)
		}
	},
	"Tick":     func(_ *bed, e *Endpoint, _ *chores) { e.tick() },
	"Stats":    func(_ *bed, e *Endpoint, _ *chores) { e.Stats() },
	"Flow":     func(_ *bed, e *Endpoint, _ *chores) { e.Flow() },
	"Rails":    func(_ *bed, e *Endpoint, _ *chores) { e.Rails() },
	"Consumed": func(_ *bed, e *Endpoint, _ *chores) { PeerOf(e).Consumed(e.m.cfg.Session.Window) },
	"Reset":    func(bd *bed, _ *Endpoint, _ *chores) { bd.cables[0].Reset() },
	"Leave": func(bd *bed, e *Endpoint, _ *chores) {
		ctx, done := context.WithTimeout(context.Background(), time.Minute)
		defer done()
		require.ErrorIs(bd.t, (&departure{Endpoint: e}).leave(ctx), rma.ErrEndpointDown)
	},
}

// A panic in the session ends that session at both ends and nothing else, whatever the call and the damage. Open work completes once with
// an unknown outcome, the peer is told, and the next session works.
func TestSessionPanicInAnyCallEndsOnlyThatSession(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	left := fewer(2 * len(sabotages) * len(calls)) // a random subset, since map order varies
	for how, spoil := range sabotages {
		for _, end := range []string{"dialer", "acceptor"} {
			for call, do := range calls {
				if left--; left < 0 {
					return
				}
				t.Run(fmt.Sprint(how, " ", end, " ", call), func(t *testing.T) {
					virtually(t, func(t *testing.T) {
						bd := virtualBed(t, bedSpec{})
						told := how != "spoiled" || end != "dialer"
						requirePanicContained(t, bd, end == "dialer", told, func(e *Endpoint, c *chores) {
							spoil(e)
							do(bd, e, c)
						})
					})
				})
			}
		}
	}
}

// The same holds for panics in the calls that connections make.
func TestSessionPanicDuringIOEndsOnlyThatSession(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	for how, spoil := range sabotages {
		for _, end := range []string{"dialer", "acceptor"} {
			for _, call := range []string{"Fill", "Wrote", "Want", "Got", "Delivered"} {
				t.Run(fmt.Sprint(how, " ", end, " ", call), func(t *testing.T) {
					virtually(t, func(t *testing.T) {
						a := &ambush{at: call, how: spoil}
						spec := bedSpec{b: a.install}
						if end == "dialer" {
							spec = bedSpec{a: a.install}
						}
						bd := virtualBed(t, spec)
						told := how != "spoiled" || end != "dialer"
						requirePanicContained(t, bd, end == "dialer", told, func(*Endpoint, *chores) {
							a.armed.Store(true)
							for _, e := range []*Endpoint{bd.ab, bd.back()} { // the endpoint that has already panicked refuses it
								_ = e.sendNow(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: []byte("bug")})
							}
							pass(50 * time.Millisecond)
						})
						require.EqualValues(t, 1, a.hit.Load())
					})
				})
			}
		}
	}
}

// requirePanicContained starts work in both directions, injects a panic, and checks the consequences. told is false if no goodbye can be
// sent, because the rest of an unfinished frame is unknown. A peer that does not dial then finds out only from the next session.
func requirePanicContained(t *testing.T, bd *bed, dialer, told bool, bug func(e *Endpoint, c *chores)) {
	t.Helper()
	ab, ba := bd.ab, bd.back()
	for _, c := range bd.cables {
		c.Slow(bothWays, 16<<20)
	}
	mine, theirs := newChores(t, bd.a), newChores(t, bd.b)
	mine.add(ab, bd.b, 8)
	theirs.add(ba, bd.a, 8)
	for i := range 20 {
		for _, e := range []*Endpoint{ab, ba} {
			require.NoError(t, e.sendNow(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: []byte{byte(i)}}))
		}
	}
	pass(20 * time.Millisecond)
	broken, open, node := ba, theirs, bd.b
	if dialer {
		broken, open, node = ab, mine, bd.a
	}
	before := broken.Stats()
	bug(broken, open)
	pass(2 * time.Second) // far below OutageLimit, so the peer must have been told
	if !told {
		bd.heal()
		bd.connect()
		pass(time.Second)
	}
	for _, e := range []*Endpoint{ab, ba} {
		select {
		case <-e.Done():
		default:
			require.Fail(t, "an end lives on", "to %s: %v", e.Address(), e.Rails())
		}
		require.ErrorIs(t, e.Err(), rma.ErrEndpointDown)
	}
	require.ErrorContains(t, broken.Err(), "internal panic")
	unknown := 0
	for _, err := range open.outcomes() {
		if isOneOf(err, rma.ErrOutcomeUnknown) {
			unknown++
		}
	}
	require.NotZero(t, unknown, "nothing was open")
	for i, err := range append(mine.outcomes(), theirs.outcomes()...) {
		if err != nil && !isOneOf(err, rma.ErrOutcomeUnknown, rma.ErrEndpointDown, rma.ErrCanceled) {
			require.Fail(t, "a foreign error", "operation %d: %v", i, err)
		}
	}
	if now := broken.Stats(); now.MessagesSent < before.MessagesSent {
		require.Zero(t, now, "counters went back")
	}
	bd.requireNewSessionWorks(t, ab)
	require.Len(t, node.downCauses(), 1, "the new epoch lives")
}

// If the session panics while it takes a message, the failure is reported exactly once: either by the send's error, or as undelivered.
func TestPanicDuringSendReportsTheMessageOnce(t *testing.T) {
	for _, stored := range []bool{false, true} {
		t.Run(fmt.Sprint("stored ", stored), func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				bd := virtualBed(t, bedSpec{})
				for _, c := range bd.cables {
					c.BlackHole(bothWays)
				}
				for i := range 3 { // the session accepts these
					require.NoError(t, bd.ab.sendNow(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: []byte{byte(i)}}))
				}
				n := uint64(1)
				if !stored {
					n = 2 // as if the panic came before the session had counted the message
				}
				bd.ab.locked(func(time.Duration) {
					bd.ab.crash.sending = bd.ab.s.Sent() + n - 1
					panic("a bug in the middle of a message")
				})
				require.Equal(t, stored, bd.ab.hasTaken())
				require.Error(t, bd.ab.sendNow(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t")}))
				pass(2 * time.Second)
				require.Len(t, bd.a.undelivered(), 3)
			})
		})
	}
}

// A session that cannot even be closed cannot list its messages. One event reports that some were lost.
func TestMessagesLostWithAnUnclosableSessionAreReported(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{})
		require.NoError(t, bd.ab.sendNow(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: []byte("lost, perhaps")}))
		sabotages["gone"](bd.ab)
		bd.ab.Stats()
		pass(2 * time.Second)
		require.Len(t, bd.a.events.of(rail.MessageRefused), 1)
		require.ErrorIs(t, bd.a.events.of(rail.MessageRefused)[0].Cause, rma.ErrOutcomeUnknown)
		require.ErrorIs(t, bd.ab.Err(), rma.ErrEndpointDown)
	})
}

// A panic in a goroutine that no actor supervises does not end the process.
func TestPanicInNodeGoroutineDoesNotEndTheProcess(t *testing.T) {
	g := newGround(t, railtest.KindPipe, 1)
	node := launch(t, g, g.near)
	done := make(chan struct{})
	node.track(func() {
		defer close(done)
		panic("a bug in a goroutine")
	})
	<-done
	node.leave(t, patience)
}
