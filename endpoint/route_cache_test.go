package endpoint

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/rail/railtest"
)

// sendOne sends one message to an address.
func sendOne(t *testing.T, r *Route) {
	require.NoError(t, r.TrySend(&outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: []byte("hello")}))
}

func cachedRoutes(m *Manager) int {
	l := m.lobby.lock()
	defer m.lobby.unlock()
	return l.Routes()
}

// Routes to unreachable addresses are evicted. Those that are connected or still connecting stay.
func TestRoutesAreBounded(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{both: func(c *Config) { c.OutageLimit = time.Second }})
		a := bd.a
		a.lobby.open(a.Manager, 16)
		live := a.Route(bd.b.Address())
		sendOne(t, live)
		var dead []*Route
		for i := range 100 {
			dead = append(dead, a.Route(fmt.Sprintf("nobody%d:1", i)))
			sendOne(t, dead[i])
			pass(2 * time.Second) // long enough for the attempt to fail
		}
		require.Len(t, a.undelivered(), 100)
		require.Equal(t, 1, cachedRoutes(a.Manager))
		require.False(t, live.Dropped())
		require.True(t, dead[0].Dropped())
		require.True(t, dead[99].Dropped())
		require.EqualValues(t, 101-cachedRoutes(a.Manager), a.RoutesDropped())
		bd.nobodyDown()
	})
}

// A route with messages that wait for a connection is never evicted, however many such routes there are.
func TestRoutesThatAreResolvingStay(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a, _, _ := virtualNodes(t, 0)
		a.lobby.open(a.Manager, 4)
		for i := range 20 {
			sendOne(t, a.Route(fmt.Sprintf("nobody%d:1", i)))
		}
		require.Equal(t, 20, cachedRoutes(a.Manager))
		_, err := a.timeShutdown(t, time.Second)
		require.ErrorContains(t, err, "20 undelivered")
		require.Len(t, a.undelivered(), 20)
	})
}

// An evicted route works when it is used again. If a new route to its address exists, their messages stay in order.
func TestADroppedRouteIsUsedAgain(t *testing.T) {
	for _, known := range []bool{false, true} {
		t.Run(fmt.Sprint("known again ", known), func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				a, b, _ := virtualNodes(t, time.Millisecond)
				a.lobby.open(a.Manager, 4)
				old := a.Route(b.Address())
				for i := range 8 {
					a.Route(fmt.Sprintf("nobody%d:1", i))
				}
				require.True(t, old.Dropped())
				next := old
				if known {
					next = a.Route(b.Address())
					require.NotSame(t, old, next)
				}
				for i := range 20 { // also while the connection is being made
					r := []*Route{old, next}[i%2]
					p := make([]byte, leastStamp)
					stamp("t", uint64(i), p)
					require.NoError(t, r.TrySend(&outbound.Message{Target: outbound.NewName("t"), Type: outbound.NewName(numberedType), Payload: p}))
					pass(time.Duration(i) * time.Millisecond)
				}
				pass(time.Second)
				require.EqualValues(t, 20, b.arrived("t"))
				require.Same(t, next, a.Route(b.Address()))
				require.Equal(t, known, old.Dropped())
				require.NotNil(t, old.Endpoint())
				require.Same(t, next.Endpoint(), old.Endpoint())
			})
		})
	}
}

// numberedMessage returns a numbered message to one target.
func numberedMessage(seq uint64) *outbound.Message {
	p := make([]byte, leastStamp)
	stamp("t", seq, p)
	return &outbound.Message{Target: outbound.NewName("t"), Type: outbound.NewName(numberedType), Payload: p}
}

// Messages to two addresses of one node keep their order, whichever address is identified first.
func TestOrderAcrossAddresses(t *testing.T) {
	for _, connected := range []bool{false, true} {
		for slow := range 2 {
			virtually(t, func(t *testing.T) {
				a, b, g := virtualNodes(t, time.Millisecond)
				w := g.cables[slow].(*pipeWire)
				for _, o := range append(w.others, w.Wire) {
					o.Delay(bothWays, 20*time.Millisecond)
				}
				if connected {
					connectTo(t, a, b.Address())
				}
				for i := range 100 {
					require.NoError(t, a.Route(b.Listening()[1-i%2].Address).TrySend(numberedMessage(uint64(i))))
					pass(time.Duration(i%3) * time.Millisecond)
				}
				pass(time.Second)
				require.EqualValues(t, 100, b.arrived("t"))
			})
		}
	}
}

// An address that never answers delays an actor of the same id at another node only briefly, and Flush covers the delayed message.
func TestASilentAddressDelaysOthersBriefly(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a, b, _ := virtualNodes(t, time.Millisecond)
		e := connectTo(t, a, b.Address())
		silent := a.Route("192.0.2.1:1")
		_, err := a.lobby.lock().Send(a.now(), silent.state, numberedMessage(0)) // no resolver starts, as if its dial hung
		a.lobby.unlock()
		require.NoError(t, err)
		began := time.Now()
		require.NoError(t, a.Route(b.Address()).TrySend(numberedMessage(0)))
		require.NoError(t, e.Flush(t.Context()))
		require.EqualValues(t, 1, b.arrived("t"))
		require.InDelta(t, 250*time.Millisecond, time.Since(began), float64(50*time.Millisecond))
	})
}

// resender is a Host that sends every undelivered message again.
type resender struct {
	Host
	again func(m *outbound.Message) error
	came  int
}

func (r *resender) Undelivered(to *Endpoint, m *outbound.Accepted, err error) {
	r.came++
	if r.again(numberedMessage(0)) != nil { // the node is shutting down
		r.Host.Undelivered(to, m, err)
	}
}

// A message that is resent after being undelivered gets a new connection attempt, so a node that starts later is found.
func TestResentMessageStartsANewSearch(t *testing.T) {
	virtually(t, func(t *testing.T) {
		g := newGround(t, railtest.KindPipe, 2)
		quiet := func(c *Config) { c.Links = noLinks }
		host := &resender{}
		a := launch(t, g, g.near, quiet, func(c *Config) {
			c.OutageLimit = time.Second
			host.Host, c.Host = c.Host, host
		})
		host.again = func(m *outbound.Message) error { return a.Route(g.far[0].Address).TrySend(m) }
		require.NoError(t, host.again(numberedMessage(0)))
		pass(3500 * time.Millisecond)
		require.Equal(t, 3, host.came, "once for each second of looking")
		b := launch(t, g, g.far, quiet)
		pass(2 * time.Second)
		require.EqualValues(t, 1, b.arrived("t"))
	})
}
