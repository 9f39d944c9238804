package endpoint

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
	"railyard/supervision"
)

// panicInjector injects one panic into an actor, before or after it handles a message of a given type.
type panicInjector struct {
	*bomb
	after bool
}

func newPanicInjector(at string, after bool) *panicInjector {
	return &panicInjector{bomb: &bomb{at: at, every: 1, times: 1}, after: after}
}

func (m *panicInjector) wrapProps(p *actor.Props) *actor.Props {
	return p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(ctx actor.ReceiverContext, env *actor.MessageEnvelope) {
			if !m.after {
				m.see(env.Message)
			}
			next(ctx, env)
			if m.after {
				m.see(env.Message)
			}
		}
	}))
}

// inEndpoints injects the panic into the endpoint actors.
func (m *panicInjector) inEndpoints(c *Config) {
	inEndpoints(c, m.wrapProps)
}

// inEndpoints changes the props of the endpoint actors.
func inEndpoints(c *Config, change func(*actor.Props) *actor.Props) {
	changing := func(next actor.SpawnFunc) actor.SpawnFunc {
		return func(s *actor.ActorSystem, id string, p *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
			return next(s, id, change(p), parent)
		}
	}
	atRoot(c, "railyard-", func(p *actor.Props) *actor.Props { return p.Configure(actor.WithSpawnMiddleware(changing)) })
}

// inNode injects the panic into the node actor, and inDevices into the actor that reports link changes.
func (m *panicInjector) inNode(c *Config)    { atRoot(c, "railyard-$", m.wrapProps) }
func (m *panicInjector) inDevices(c *Config) { atRoot(c, "railyard-devices-", m.wrapProps) }

// atRoot changes the props of the top-level actor whose name has the prefix.
func atRoot(c *Config, prefix string, change func(*actor.Props) *actor.Props) {
	devices := "railyard-devices-"
	c.System.Root.WithSpawnMiddleware(func(next actor.SpawnFunc) actor.SpawnFunc {
		return func(s *actor.ActorSystem, id string, p *actor.Props, parent actor.SpawnerContext) (*actor.PID, error) {
			isDevices := len(id) > len(devices) && id[:len(devices)] == devices
			if isDevices == (prefix == devices) && len(id) > 9 && id[:9] == "railyard-" {
				p = change(p)
			}
			return next(s, id, p, parent)
		}
	})
}

// exerciseActor causes every kind of message to reach a's endpoint actor, by starting and canceling operations and breaking rails. It stops
// early if the endpoint ends.
func exerciseActor(bd *bed, mine, theirs *chores) {
	for _, c := range bd.cables {
		c.Slow(bothWays, 16<<20)
	}
	ba := bd.back()
	for i := range 4 {
		mine.add(bd.ab, bd.b, 3)
		theirs.add(ba, bd.a, 3)
		region := bd.b.register(bd.t, 8<<20, rma.RemoteWrite)
		taken := bd.ab.StartPut(region.Key(), 0, make([]byte, 8<<20))
		mine.handles = append(mine.handles, taken)
		pass(5 * time.Millisecond)
		ctx, done := context.WithTimeout(context.Background(), time.Second)
		_ = taken.Cancel(ctx)
		done()
		other := bd.b.register(bd.t, 8<<20, rma.RemoteWrite)
		put := &rma.OpConfig{Kind: rma.PutOp, Key: other.Key(), Data: make([]byte, 8<<20)}
		given, err := bd.ab.newOperation(put)
		require.NoError(bd.t, err)
		if bd.ab.enqueue(given, put) == nil { // as Cancel does when its context ends before the peer has answered
			mine.handles = append(mine.handles, &given.Op)
			bd.ab.submit(&abandonOp{o: given})
		}
		bd.cables[i%len(bd.cables)].Reset()
		pass(300 * time.Millisecond)
		if bd.ab.hasEnded() {
			return
		}
	}
}

// Whichever message it was handling, a panic in the endpoint actor ends the session at both ends. Every open operation completes once,
// the hosts are notified once, and the next session works.
func TestPanicInEndpointActorEndsItsSession(t *testing.T) {
	for _, at := range []string{
		"*endpoint.startOp", "*endpoint.cancelOp", "*endpoint.abandonOp",
		"*endpoint.railsChanged", "*rail.Joined", "*rail.Broke",
	} {
		for _, after := range []bool{false, true} {
			t.Run(fmt.Sprint(at, " after ", after), func(t *testing.T) {
				virtually(t, func(t *testing.T) {
					m := newPanicInjector(at, after)
					m.every = 1 << 30 // no panic before the rails are up
					bd := virtualBed(t, bedSpec{a: m.inEndpoints})
					bd.arm(m)
					requireSessionEnds(t, bd, m)
				})
			})
		}
	}
}

// The same holds for the endpoint that accepted the session.
func TestPanicInAcceptingEndpointActorEndsItsSession(t *testing.T) {
	for _, at := range []string{"*endpoint.accepted", "*endpoint.startOp", "*endpoint.railsChanged", "*rail.Broke"} {
		for _, after := range []bool{false, true} {
			t.Run(fmt.Sprint(at, " after ", after), func(t *testing.T) {
				virtually(t, func(t *testing.T) {
					m := newPanicInjector(at, after)
					m.every = 1 << 30
					bd := virtualBed(t, bedSpec{b: m.inEndpoints})
					bd.arm(m)
					requireSessionEnds(t, bd, m)
				})
			})
		}
	}
}

// arm makes the actor panic at the next message of the injector's type.
func (bd *bed) arm(m *panicInjector) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.every = 1
}

func requireSessionEnds(t *testing.T, bd *bed, m *panicInjector) {
	ab, ba := bd.ab, bd.back()
	mine, theirs := newChores(t, bd.a), newChores(t, bd.b)
	exerciseActor(bd, mine, theirs)
	pass(2 * time.Second)
	require.Equal(t, 1, m.count(), "the bug has shown")
	for _, e := range []*Endpoint{ab, ba} {
		select {
		case <-e.Done():
		default:
			require.Fail(t, "an end lives on", "to %s: %v", e.Address(), e.Rails())
		}
		require.ErrorIs(t, e.Err(), rma.ErrEndpointDown)
	}
	for _, c := range []*chores{mine, theirs} {
		for i, err := range c.outcomes() {
			if err != nil && !isOneOf(err, rma.ErrOutcomeUnknown, rma.ErrEndpointDown, rma.ErrCanceled) {
				require.Fail(t, "a foreign error", "operation %d: %v", i, err)
			}
		}
	}
	bd.requireNewSessionWorks(t, ab)
	require.Len(t, bd.a.downCauses(), 1, "the new epoch lives")
}

// A panic in the node actor ends the sessions of its children. Later connections succeed.
func TestPanicInNodeActorEndsOnlyExistingSessions(t *testing.T) {
	for _, after := range []bool{false, true} {
		t.Run(fmt.Sprint("after ", after), func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				m := newPanicInjector("*endpoint.spawnEndpoint", after)
				g := newGround(t, railtest.KindPipe, 2)
				quiet := func(c *Config) { c.Links = noLinks }
				b := launch(t, g, g.far, quiet)
				a := launch(t, g, g.near, quiet, m.inNode)
				ctx, done := context.WithTimeout(context.Background(), patience)
				defer done()
				_, err := a.Connect(ctx, b.Address())
				if !after { // otherwise the endpoint may have been up briefly
					require.ErrorIs(t, err, rma.ErrEndpointDown)
				}
				pass(time.Second)
				require.Equal(t, 1, m.count())
				e, err := a.Connect(ctx, b.Address())
				require.NoError(t, err)
				require.NoError(t, e.Flush(ctx))
			})
		})
	}
}

// A panic in the devices actor loses only notifications of link changes.
func TestPanicInDevicesActorEndsNoSession(t *testing.T) {
	virtually(t, func(t *testing.T) {
		m := newPanicInjector("*rail.WatchDevices", false)
		bd := virtualBed(t, bedSpec{a: m.inDevices})
		require.Equal(t, 1, m.count())
		bd.requireRailsWork()
		bd.nobodyDown()
	})
}

// panickingKind is a transport that panics once, in a chosen call of a connection or in Dial.
type panickingKind struct {
	rail.Kind
	bomb *bomb
}

func (k *panickingKind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	k.at("Dial")
	c, err := k.Kind.Dial(ctx, local, remote)
	if err != nil {
		return nil, err
	}
	return &panickingConn{Conn: c, kind: k}, nil
}

func (k *panickingKind) at(call string) {
	if k.bomb.at == call {
		k.bomb.hit()
	}
}

type panickingConn struct {
	rail.Conn
	kind *panickingKind
}

func (c *panickingConn) Write(b []byte) (int, error) {
	c.kind.at("Write")
	return c.Conn.Write(b)
}

func (c *panickingConn) Run(l rail.Link, lost func(error)) {
	c.kind.at("Run")
	c.Conn.Run(&panickingLink{Link: l, kind: c.kind}, lost)
}

type panickingLink struct {
	rail.Link
	kind *panickingKind
}

func (l *panickingLink) Fill(g *rma.Gather) bool {
	l.kind.at("Fill")
	ok := l.Link.Fill(g)
	if ok {
		l.kind.at("Filled")
	}
	return ok
}

func (l *panickingLink) Wrote(g *rma.Gather, n int) error {
	if n > 0 {
		l.kind.at("Written") // the bytes were written, but the session is not told
	}
	return l.Link.Wrote(g, n)
}

func (l *panickingLink) Got(s *rma.Scatter, n int) error {
	if n > 0 {
		l.kind.at("Read")
	}
	return l.Link.Got(s, n)
}

func (l *panickingLink) Want(s *rma.Scatter) error {
	l.kind.at("Want")
	err := l.Link.Want(s)
	if err == nil {
		l.kind.at("Wanted")
	}
	return err
}

// panickingListener returns panicking connections at the accepting end.
type panickingListener struct {
	rail.Listener
	kind *panickingKind
}

func (k *panickingKind) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	l, err := k.Kind.Listen(ctx, b)
	if err != nil {
		return nil, err
	}
	return &panickingListener{Listener: l, kind: k}, nil
}

func (l *panickingListener) Accept() (rail.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &panickingConn{Conn: c, kind: l.kind}, nil
}

// A panic anywhere in a transport closes that connection and is reported as a panic. No data is lost, and the endpoint survives.
func TestPanicInTransportCostsOnlyItsConnection(t *testing.T) {
	for _, call := range []string{"Dial", "Write", "Run", "Fill", "Filled", "Written", "Want", "Wanted", "Read"} {
		for _, end := range []string{"dialer", "acceptor"} {
			if call == "Dial" && end == "acceptor" {
				continue
			}
			t.Run(call+" "+end, func(t *testing.T) {
				virtually(t, func(t *testing.T) { requireOnlyConnectionEnds(t, call, end == "dialer") })
			})
		}
	}
}

func requireOnlyConnectionEnds(t *testing.T, call string, dialer bool) {
	b := &bomb{at: call, every: 1 << 30, times: 1}
	lay := func(c *Config) {
		c.Kinds = map[string]rail.Kind{railtest.KindPipe: &panickingKind{Kind: c.Kinds[railtest.KindPipe], bomb: b}}
	}
	spec := bedSpec{b: lay}
	if dialer {
		spec = bedSpec{a: lay}
	}
	bd := virtualBed(t, spec)
	at := bd.b
	if dialer {
		at = bd.a
	}
	mine, theirs := newChores(t, bd.a), newChores(t, bd.b)
	mine.add(bd.ab, bd.b, 3)
	b.mu.Lock()
	b.every = 1
	b.mu.Unlock()
	if call == "Dial" || call == "Write" || call == "Run" { // these calls happen only on a new connection
		bd.cables[0].Reset()
	}
	mine.add(bd.ab, bd.b, 3)
	theirs.add(bd.back(), bd.a, 3)
	pass(10 * time.Second)
	require.Equal(t, 1, b.count(), "the bug has shown")
	mine.requireSuccess()
	theirs.requireSuccess()
	bd.allUp()
	bd.nobodyDown()
	bd.a.requirePairedRailEvents(t)
	bd.b.requirePairedRailEvents(t)
	for _, e := range []*Endpoint{bd.ab, bd.back()} { // the failed generation must settle and release all its leases
		e.mu.Lock()
		require.False(t, e.s.Open())
		e.mu.Unlock()
	}
	if !dialer && call == "Write" { // the panic is in the handshake, before a generation exists
		return
	}
	bugs, overtaken := 0, 0
	for _, ev := range at.crashes() {
		err, is := ev.Reason.(error)
		switch {
		case is && supervision.ClassOf(err) == supervision.Bug || fmt.Sprint(ev.Reason) == b.value():
			bugs++
		case is && errors.Is(err, session.ErrRetiredByPeer): // the peer saw the connection close first, and reported that over the other rail
			overtaken++
		}
	}
	require.True(t, bugs == 1 || bugs == 0 && overtaken == 1, "%v", at.crashes())
}

// requireNewSessionWorks checks that a session has ended exactly once at each end, and that a new one works.
func (bd *bed) requireNewSessionWorks(t *testing.T, ended *Endpoint) {
	t.Helper()
	for _, p := range []*peer{bd.a, bd.b} {
		require.Len(t, p.downCauses(), 1)
		require.Len(t, p.events.of(rail.EndpointDown), 1)
		p.requirePairedRailEvents(t)
	}
	bd.heal()
	bd.connect()
	require.NotSame(t, ended, bd.ab)
	next, other := newChores(t, bd.a), newChores(t, bd.b)
	next.add(bd.ab, bd.b, 3)
	other.add(bd.back(), bd.a, 3)
	pass(5 * time.Second)
	next.requireSuccess()
	other.requireSuccess()
}
