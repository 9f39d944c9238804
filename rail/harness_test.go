package rail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/supervision"
	"railyard/wire"
)

// errCable is what a fake connection breaks with.
var errCable = errors.New("cable cut")

// fakeConn is a connection without bytes: the test breaks it when it likes.
type fakeConn struct {
	mu     sync.Mutex
	lost   func(error)
	killed bool
	closed bool
	runs   int
	dead   chan struct{}
	pumps  sync.WaitGroup
}

func newFakeConn() *fakeConn { return &fakeConn{dead: make(chan struct{})} }

func (c *fakeConn) Read([]byte) (int, error)      { <-c.dead; return 0, net.ErrClosed }
func (c *fakeConn) Write(b []byte) (int, error)   { return len(b), nil }
func (c *fakeConn) SetDeadline(time.Time) error   { return nil }
func (c *fakeConn) LocalAddr() string             { return "local" }
func (c *fakeConn) RemoteAddr() string            { return "remote" }
func (c *fakeConn) Kick()                         {}
func (c *fakeConn) WriteNow()                     {}
func (c *fakeConn) Unacked() (bytes int, ok bool) { return 0, false }

func (c *fakeConn) Run(_ Link, lost func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs++
	c.lost = lost
	c.pumps.Go(func() { <-c.dead })
}

// breakWith ends the stream with err, as a socket would. After Kill it does nothing.
func (c *fakeConn) breakWith(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lost != nil && !c.killed {
		lost := c.lost
		c.lost = nil
		c.pumps.Go(func() { lost(err) })
	}
}

func (c *fakeConn) Kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.killed {
		c.killed = true
		close(c.dead)
	}
}

func (c *fakeConn) Close() {
	c.Kill()
	c.pumps.Wait()
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
}

func (c *fakeConn) gone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.killed && c.closed
}

// keepaliveConn is a fakeConn that supports kernel keepalives.
type keepaliveConn struct {
	*fakeConn
	every time.Duration
}

func (c *keepaliveConn) KeepAlive(every time.Duration) bool {
	c.every = every
	return true
}

// fakeKind dials as the test says.
type fakeKind struct {
	mu    sync.Mutex
	dial  func(ctx context.Context) (Conn, error)
	dials []time.Time
	conns []*fakeConn
}

func (k *fakeKind) Name() string { return "fake" }

func (k *fakeKind) Listen(context.Context, Binding) (Listener, error) {
	return nil, errors.ErrUnsupported
}

func (k *fakeKind) Dial(ctx context.Context, _, _ string) (Conn, error) {
	k.mu.Lock()
	dial := k.dial
	k.dials = append(k.dials, time.Now())
	k.mu.Unlock()
	if dial != nil {
		return dial(ctx)
	}
	return k.connect(), nil
}

func (k *fakeKind) connect() *fakeConn {
	c := newFakeConn()
	k.mu.Lock()
	k.conns = append(k.conns, c)
	k.mu.Unlock()
	return c
}

func (k *fakeKind) set(dial func(context.Context) (Conn, error)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.dial = dial
}

func (k *fakeKind) count() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.dials)
}

func (k *fakeKind) newest() *fakeConn {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.conns[len(k.conns)-1]
}

func refused(context.Context) (Conn, error) { return nil, errors.New("connection refused") }

func blackHoled(ctx context.Context) (Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// fakeLink is never called: fakeConn moves no bytes.
type fakeLink struct {
	Link
	j *fakeJoiner
	g wire.Generation
}

// generationRecord is what the fake session knows of one generation.
type generationRecord struct {
	joined, attached bool
	transport        *actor.PID
	lost             []error
	offers, beats    int
}

// fakeJoiner is a session that accepts every call, and keeps a journal of them.
type fakeJoiner struct {
	mu          sync.Mutex
	clock       func() time.Duration
	last        wire.Generation
	generations map[wire.Generation]*generationRecord
	journal     []string
	// join, where set, replaces the handshake. silent: beats are not answered. unknown: Vitals knows nothing. idle: no work is open.
	join            func(ctx context.Context, g wire.Generation, conn Conn) (SessionLink, error)
	silent, unknown bool
	idle            bool
	answered        time.Duration
	oldest          time.Duration
	inFlight        uint64
	// probation is set by a loss, as the scheduler does, until endProbation.
	probation bool
	// onVitals, if set, runs during each health check.
	onVitals func()
}

func (j *fakeJoiner) of(g wire.Generation) *generationRecord {
	if j.generations[g] == nil {
		j.generations[g] = &generationRecord{}
	}
	return j.generations[g]
}

func (j *fakeJoiner) note(format string, args ...any) {
	j.journal = append(j.journal, fmt.Sprintf(format, args...))
}

func (j *fakeJoiner) NextGeneration(wire.RailID) wire.Generation {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.last = j.last.Next(true)
	return j.last
}

func (j *fakeJoiner) Join(ctx context.Context, _ wire.RailID, g wire.Generation, conn Conn) (SessionLink, error) {
	j.mu.Lock()
	join := j.join
	j.mu.Unlock()
	link, err := SessionLink(fakeLink{j: j, g: g}), error(nil)
	if join != nil {
		link, err = join(ctx, g, conn)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		j.of(g).joined = true
		j.note("join %d", g)
	}
	return link, err
}

func (j *fakeJoiner) Vitals(_ wire.RailID, g wire.Generation) (Vitals, bool) {
	j.mu.Lock()
	onVitals := j.onVitals
	j.mu.Unlock()
	if onVitals != nil {
		onVitals()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	v := Vitals{RTT: time.Millisecond, Overdue: overdueIf(!j.idle), InFlight: j.inFlight, Acked: uint64(j.answered),
		Answered: j.answered, Heard: j.answered, OldestPing: j.oldest, Probation: j.probation}
	if j.probation {
		v.Withheld = 0.9
	}
	return v, !j.unknown && len(j.of(g).lost) == 0
}

func (j *fakeJoiner) Beat(_ wire.RailID, g wire.Generation) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.of(g).beats++
	now := j.clock()
	if !j.silent {
		j.answered, j.oldest = now, 0
	} else if j.oldest == 0 {
		j.oldest = now
	}
}

func (j *fakeJoiner) Attach(_ wire.RailID, g wire.Generation, t *actor.PID, _ Conn) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.of(g).attached, j.of(g).transport = true, t
	j.note("attach %d", g)
}

func (j *fakeJoiner) Suspect(_ wire.RailID, g wire.Generation, _ error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.note("suspect %d", g)
}

func (j *fakeJoiner) Trust(_ wire.RailID, g wire.Generation) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.note("trust %d", g)
}

func (j *fakeJoiner) Lost(_ wire.RailID, g wire.Generation, cause error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.of(g).lost = append(j.of(g).lost, cause)
	j.probation = true
	j.note("lost %d", g)
}

func (l fakeLink) Enqueue(any, bool) bool {
	l.j.change(func(j *fakeJoiner) { j.of(l.g).offers++ })
	return false
}

func (l fakeLink) EnqueueCancel(op any) bool {
	l.j.change(func(j *fakeJoiner) { j.note("withdraw %d %v", l.g, op) })
	return false
}

func (j *fakeJoiner) change(f func(*fakeJoiner)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f(j)
}

func (j *fakeJoiner) read() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.journal)
}

// fixture is one rail under test, with a stand-in for its endpoint. It runs in a synctest bubble.
type fixture struct {
	t      *testing.T
	system *actor.ActorSystem
	kind   *fakeKind
	joiner *fakeJoiner
	events <-chan Event
	parent *actor.PID
	rail   *actor.PID
	work   sync.WaitGroup

	mu               sync.Mutex
	toParent         []any
	supervisorEvents []*actor.SupervisorEvent
}

// discardLogs keeps protoactor's log out of the test output.
func discardLogs(c *actor.Config) {
	c.LoggerFactory = func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }
}

// newFixture starts a rail. change, if not nil, adjusts its configuration.
func newFixture(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	start := time.Now()
	clock := func() time.Duration { return time.Second + time.Since(start) }
	fx := &fixture{t: t, system: actor.NewActorSystem(discardLogs), kind: &fakeKind{}}
	fx.joiner = &fakeJoiner{clock: clock, generations: map[wire.Generation]*generationRecord{}}
	events := NewEvents()
	fx.events = events.Subscribe(t.Context())
	policy, err := supervision.Default(supervision.DefaultConfig{}, rand.NewPCG(1, 2))
	require.NoError(t, err)
	cfg := Config{ID: 7, Peer: "peer", Local: "10.0.0.1:0", Remote: "10.0.0.2:7400", Kind: fx.kind, Dials: true,
		Joiner: fx.joiner, Policy: policy, Clock: clock, Events: events, Track: func(f func()) { fx.work.Go(f) }}
	if change != nil {
		change(&cfg)
	}
	cfg.RailProps = describing(cfg.RailProps)
	props, err := Props(cfg)
	require.NoError(t, err)
	fx.system.EventStream.Subscribe(func(evt any) {
		if e, ok := evt.(*actor.SupervisorEvent); ok {
			fx.mu.Lock()
			defer fx.mu.Unlock()
			fx.supervisorEvents = append(fx.supervisorEvents, e)
		}
	})
	started := make(chan struct{})
	fx.parent = fx.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			fx.rail = ctx.Spawn(props)
			close(started)
		case *Joined, *Broke, *GaveUp, *Escalated:
			fx.mu.Lock()
			defer fx.mu.Unlock()
			fx.toParent = append(fx.toParent, m)
		}
	}))
	<-started
	return fx
}

func (fx *fixture) send(message any) {
	fx.system.Root.Send(fx.rail, message)
	synctest.Wait()
}

// up connects and waits for the first generation.
func (fx *fixture) up() {
	fx.t.Helper()
	fx.send(&Connect{})
	require.Equal(fx.t, Up, fx.status().State)
}

// endProbation does what the endpoint does when the scheduler ends the rail's probation.
func (fx *fixture) endProbation() {
	fx.joiner.change(func(j *fakeJoiner) { j.probation = false })
	fx.send(&Probe{})
}

func (fx *fixture) status() *Status {
	fx.t.Helper()
	s, err := fx.system.Root.RequestFuture(fx.rail, describe{}, time.Second).Result()
	require.NoError(fx.t, err)
	return s.(*Status)
}

func (fx *fixture) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// published drains the events so far, as their names.
func (fx *fixture) published() []string {
	var names []string
	for {
		select {
		case e := <-fx.events:
			names = append(names, e.Kind.String())
		default:
			return names
		}
	}
}

func (fx *fixture) supervised() []*actor.SupervisorEvent {
	fx.mu.Lock()
	defer fx.mu.Unlock()
	return slices.Clone(fx.supervisorEvents)
}

// broke returns the Broke messages so far.
func (fx *fixture) broke() []*Broke {
	fx.mu.Lock()
	defer fx.mu.Unlock()
	var all []*Broke
	for _, m := range fx.toParent {
		if b, ok := m.(*Broke); ok {
			all = append(all, b)
		}
	}
	return all
}

// parentMessages returns the types of the messages to the parent, in order.
func (fx *fixture) parentMessages() []string {
	fx.mu.Lock()
	defer fx.mu.Unlock()
	var all []string
	for _, m := range fx.toParent {
		all = append(all, fmt.Sprintf("%T", m)[len("*rail."):])
	}
	return all
}

// close stops everything, and checks the invariants that hold at the end of every test.
func (fx *fixture) close() {
	fx.t.Helper()
	synctest.Wait()
	// Checked before the stop, because failures during it are not reported.
	require.Len(fx.t, fx.broke(), len(fx.supervised()), "each failure is judged, published and told once")
	require.NoError(fx.t, fx.system.Root.StopFuture(fx.parent).Wait())
	synctest.Wait()
	fx.work.Wait()
	fx.system.Shutdown()
	fx.kind.mu.Lock()
	for i, c := range fx.kind.conns {
		require.True(fx.t, c.gone(), "connection %d is still open", i)
		require.LessOrEqual(fx.t, c.runs, 1)
	}
	fx.kind.mu.Unlock()
	fx.joiner.mu.Lock()
	defer fx.joiner.mu.Unlock()
	for g, l := range fx.joiner.generations {
		want := 0
		if l.joined {
			want = 1
		}
		require.Len(fx.t, l.lost, want, "generation %d: joined %v", g, l.joined)
	}
}

// runFixture runs a test on a new fixture, in virtual time.
func runFixture(t *testing.T, change func(*Config), run func(t *testing.T, fx *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, change)
		defer fx.close()
		run(t, fx)
	})
}

// describe asks the rail for its status.
type describe struct{}

// describing adds the middleware that answers describe to a rail's own, which may be nil.
func describing(own func(*actor.Props) *actor.Props) func(*actor.Props) *actor.Props {
	return func(p *actor.Props) *actor.Props {
		p = p.Configure(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc {
			return func(c actor.ReceiverContext, m *actor.MessageEnvelope) {
				if _, asked := m.Message.(describe); asked {
					c.ActorSystem().Root.Send(m.Sender, c.Actor().(*railActor).status())
					return
				}
				next(c, m)
			}
		}))
		if own != nil {
			p = own(p)
		}
		return p
	}
}

// status returns what the rail actor knows. It lacks the rates and byte counts, which the session keeps.
func (r *railActor) status() *Status {
	s := &Status{
		Local: r.cfg.Local, Remote: r.cfg.Remote, ID: r.cfg.ID, Peer: r.cfg.Peer, State: r.state,
	}
	if r.cfg.Kind != nil {
		s.Kind = r.cfg.Kind.Name()
	}
	share := 1.0
	if c := r.current; c != nil {
		s.Generation = uint64(c.attempt.Load().generation)
		if v, ok := r.cfg.Joiner.Vitals(r.cfg.ID, wire.Generation(s.Generation)); ok && c.live {
			s.BytesInFlight, s.RoundTrip, share = v.InFlight, v.RTT, 1-v.Withheld
		}
	}
	switch r.state {
	case Up, Probation:
		s.Weight = share
	case Suspect:
		s.Reason = fmt.Sprint(r.monitor.cause)
	case Connecting, Down:
		if r.persistent.lastFailure != nil {
			s.Reason = r.persistent.lastFailure.Error()
		}
	}
	return s
}
