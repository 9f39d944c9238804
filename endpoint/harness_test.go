package endpoint

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rail/tcp"
	"railyard/rma"
)

// This file sets up two nodes with cables between them that can fail, over any transport. The cables are in harness_cable_test.go, and
// the loads that verify what arrives in harness_load_test.go and harness_puts_test.go.

// patience bounds the wait for something that must happen. Only a failing test waits that long.
const patience = 30 * time.Second

// full selects the long form of each test.
var full = os.Getenv("RAILYARD_FULL") == "1"

// sized returns long if RAILYARD_FULL is set, and plain otherwise.
func sized(plain, long int) int {
	if full {
		return long
	}
	return plain
}

// fewer reduces a number of repetitions under the race detector, which is slow and needs few to find a race.
func fewer(times int) int {
	if raced.On && !full {
		return times / 3
	}
	return times
}

// seeded returns a random source for a test, from the seed of this run.
func seeded(t testing.TB) *rand.Rand { return rand.New(rand.NewPCG(testenv.Seed(t), 1)) }

const (
	// kindTLS is TCP with TLS on every rail.
	kindTLS = "tls"
	// kindCards is the in-memory transport with simulated HCAs, which write a put's bytes directly into the peer's memory.
	kindCards = "cards"
)

// The transports that tests run over. rdma_guest_test.go replaces them with verbs in the RDMA virtual machine.
var (
	mainKinds   = []string{railtest.KindPipe, rail.KindTCP}
	streamKinds = []string{kindTLS}
	cardKinds   = []string{kindCards}
	// oneSidedKind is a transport with HCAs.
	oneSidedKind = kindCards
	// together is how many tests run in parallel, regardless of the number of CPUs, since they mostly wait.
	together = "4"
	// These lighten the tests for an emulated CPU. breath is the pause after each step of a load that has none of its own, and scale
	// divides sizes and counts.
	breath time.Duration
	scale  = 1
	// grounds has the setup functions for transports that only some machines have.
	grounds = map[string]func(t testing.TB, g *ground, rails int){}
)

// bothKinds runs a test over the in-memory pipe in virtual time, and over TCP, in parallel with other tests.
func bothKinds(t *testing.T, test func(t *testing.T, kind string)) {
	overKinds(t, pipesInVirtualTime(test), mainKinds)
}

// allStreams is bothKinds plus TLS. It is for tests that slow puts down, since a cable's rate limit does not apply to simulated HCAs.
func allStreams(t *testing.T, test func(t *testing.T, kind string)) {
	overKinds(t, pipesInVirtualTime(test), mainKinds, streamKinds)
}

// allKinds is allStreams plus simulated HCAs.
func allKinds(t *testing.T, test func(t *testing.T, kind string)) {
	overKinds(t, pipesInVirtualTime(test), mainKinds, streamKinds, cardKinds)
}

func pipesInVirtualTime(test func(t *testing.T, kind string)) func(t *testing.T, kind string) {
	return func(t *testing.T, kind string) {
		if kind == railtest.KindPipe && !raced.On { // the detector makes a second of virtual load take minutes
			virtually(t, func(t *testing.T) { test(t, kind) })
			return
		}
		test(t, kind)
	}
}

// runOver is t.Run, in virtual time if the kind is the pipe. A bubble cannot have subtests, so its caller uses overKinds itself.
func runOver(t *testing.T, kind, name string, test func(t *testing.T)) bool {
	return t.Run(name, func(t *testing.T) { pipesInVirtualTime(func(t *testing.T, _ string) { test(t) })(t, kind) })
}

func overKinds(t *testing.T, test func(t *testing.T, kind string), kinds ...[]string) {
	t.Parallel()
	for _, kind := range slices.Concat(kinds...) {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, kind)
		})
	}
}

// patientHealth is for tests in which no rail may be suspected: a busy machine must not look like a dead rail.
var patientHealth = rail.HealthConfig{Floor: 5 * time.Second, Unmeasured: 5 * time.Second, Ceiling: 20 * time.Second}

// writesOnce is for tests that count the bytes of RDMA writes. On a busy machine a lane can seem late, and a recalled write is repeated.
func writesOnce(c *Config) {
	c.Health = patientHealth
	c.DisableFeatures = []string{"recalls"}
}

// peer is one node of a bed.
type peer struct {
	*Manager
	*witness
	cfg    Config
	system *actor.ActorSystem
	events *eventLog
	// drain bounds the node's Shutdown at the end of the test.
	drain time.Duration
	// mu guards the fields below, which record the actor system's event stream.
	mu    sync.Mutex
	crash []actor.SupervisorEvent
	dead  []string
}

// bedSpec configures a bed. The zero value gives two rails and default settings.
type bedSpec struct {
	rails int
	// both, a and b change the nodes' settings.
	both, a, b func(*Config)
	// prepare changes the cables before the nodes start.
	prepare func(*bed)
}

// bed is a test bed of two nodes and the cables between them. Rail i runs over cable i, and node a dials.
type bed struct {
	t      testing.TB
	kind   string
	cables []cable
	// network is the in-memory network, or nil with real sockets.
	network *railtest.Network
	a, b    *peer
	// ab is a's endpoint to b. The method back returns the opposite one.
	ab *Endpoint
	// startB starts b again at the same addresses.
	startB func() *peer
}

// newBed starts both nodes and waits until every rail is up. When the test ends it shuts them down.
func newBed(t testing.TB, kind string, spec bedSpec) *bed {
	t.Helper()
	if spec.rails == 0 {
		spec.rails = 2
	}
	bd := &bed{t: t, kind: kind}
	ground := newGround(t, kind, spec.rails)
	bd.cables, bd.network = ground.cables, ground.network
	if spec.prepare != nil {
		spec.prepare(bd)
	}
	bd.startB = func() *peer {
		return launch(t, ground, ground.far, spec.both, spec.b)
	}
	bd.b = bd.startB()
	bd.a = launch(t, ground, ground.near, spec.both, spec.a)
	t.Cleanup(bd.heal)
	bd.connect()
	return bd
}

// connect makes the endpoint and waits for all its rails.
func (bd *bed) connect() {
	bd.t.Helper()
	bd.ab = connectTo(bd.t, bd.a, bd.b.Address())
	bd.allUp()
}

// connectTo connects, and retries like an application would. On a busy machine a TLS handshake can outlast a test's short OutageLimit.
func connectTo(t testing.TB, from *peer, address string) *Endpoint {
	t.Helper()
	ctx, done := context.WithTimeout(context.Background(), patience)
	defer done()
	for {
		e, err := from.Connect(ctx, address)
		if errors.Is(err, rma.ErrNoRoute) && ctx.Err() == nil {
			continue
		}
		require.NoError(t, err)
		return e
	}
}

// heal removes all faults from the cables.
func (bd *bed) heal() {
	for _, w := range bd.cables {
		w.Heal()
	}
}

// allUp waits until every rail is usable at both ends.
func (bd *bed) allUp() {
	bd.t.Helper()
	eventually(bd.t, "all rails are up at both ends", func() (bool, any) {
		back := bd.b.peer(bd.a.Address())
		if back == nil {
			return false, "b has no endpoint"
		}
		up := func(e *Endpoint) bool {
			list := e.Rails()
			for _, r := range list {
				if r.State != rail.Up && r.State != rail.Probation {
					return false
				}
			}
			return len(list) == len(bd.cables)
		}
		return up(bd.ab) && up(back), []any{bd.ab.Rails(), back.Rails()}
	})
}

// generations returns each rail's generation, which increases when the rail reconnects.
func (bd *bed) generations() []uint64 {
	var list []uint64
	for _, r := range bd.ab.Rails() {
		list = append(list, r.Generation)
	}
	return list
}

// back returns b's endpoint to a.
func (bd *bed) back() *Endpoint {
	e := bd.b.peer(bd.a.Address())
	require.NotNil(bd.t, e, "b has no endpoint to a")
	return e
}

// nobodyDown fails the test if an endpoint has ended.
func (bd *bed) nobodyDown() {
	bd.t.Helper()
	require.Empty(bd.t, bd.a.downCauses(), "a's endpoint ended")
	require.Empty(bd.t, bd.b.downCauses(), "b's endpoint ended")
}

// eventually waits until cond holds. If it never does, the test fails and prints cond's second result.
func eventually(t testing.TB, what string, cond func() (bool, any)) {
	t.Helper()
	end := time.Now().Add(patience)
	for {
		ok, state := cond()
		if ok {
			return
		}
		if time.Now().After(end) {
			require.FailNow(t, "it did not come true that "+what, "%+v", state)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// launch starts a node on the test network. It is shut down when the test ends.
func launch(t testing.TB, g *ground, bindings []rail.Binding, changes ...func(*Config)) *peer {
	t.Helper()
	p := &peer{witness: newWitness(), drain: 10 * time.Second}
	p.system = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}), actor.WithDeadLetterThrottleInterval(time.Millisecond)) // the throttle's goroutine outlives the system by this interval
	p.cfg = Config{System: p.system, Host: p.witness, Kinds: g.kinds, Bindings: bindings, Logger: testLogger(),
		Events: rail.NewEvents(), OutageLimit: patience, TLS: g.tls, RequireTLS: g.tls != nil}
	if inBubble() {
		p.cfg.Links = noLinks
	}
	for _, change := range changes {
		if change != nil {
			change(&p.cfg)
		}
	}
	p.events = follow(p.cfg.Events)
	seen := p.system.EventStream.Subscribe(func(m any) {
		p.mu.Lock()
		defer p.mu.Unlock()
		switch ev := m.(type) {
		case *actor.SupervisorEvent:
			p.crash = append(p.crash, *ev)
		case *actor.DeadLetterEvent:
			// Losing one of these would leave a caller waiting. Other dead letters, such as late timer ticks, are harmless.
			switch m := ev.Message.(type) {
			case *startOp, *cancelOp, *abandonOp, *accepted, *rail.Accepted:
				p.dead = append(p.dead, fmt.Sprintf("%T to %s", m, ev.PID.GetId()))
			}
		}
	})
	var err error
	p.Manager, err = Start(p.cfg)
	require.NoError(t, err)
	g.lead(p)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("latest events of %s:\n%s", p.Address(), p.events.latest(40))
		}
		p.leave(t, p.drain)
		p.system.EventStream.Unsubscribe(seen)
		p.system.Shutdown()
		p.cfg.Events.Close()
		p.events.join()
		require.Empty(t, p.dead, "letters to the node's own actors that nobody took")
		require.Empty(t, p.faults(), "what the node's host has seen")
	})
	return p
}

// leave shuts the node down. Work that cannot finish in time does not fail the test.
func (p *peer) leave(t testing.TB, limit time.Duration) {
	ctx, done := context.WithTimeout(context.Background(), limit)
	defer done()
	if err := p.Shutdown(ctx); err != nil {
		t.Logf("shutdown of %s: %v", p.Address(), err)
	}
}

// crashes returns the failures that the actor system's supervisors have published so far.
func (p *peer) crashes() []actor.SupervisorEvent {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]actor.SupervisorEvent(nil), p.crash...)
}

// register registers a new region of n bytes at the node.
func (p *peer) register(t testing.TB, n int, rights rma.Rights) *rma.Region {
	t.Helper()
	r, err := p.Regions().Register(make([]byte, n), rights)
	require.NoError(t, err)
	return r
}

// testLogger is silent unless RAILYARD_LOG is set.
func testLogger() *zap.Logger {
	if os.Getenv("RAILYARD_LOG") == "" {
		return zap.NewNop()
	}
	l, err := zap.NewDevelopment()
	if err != nil {
		return zap.NewNop()
	}
	return l
}

// eventLog records the events that a node publishes.
type eventLog struct {
	mu   sync.Mutex
	list []rail.Event
	done chan struct{}
}

func follow(e *rail.Events) *eventLog {
	l := &eventLog{done: make(chan struct{})}
	ch := e.Subscribe(context.Background())
	go func() {
		defer close(l.done)
		for ev := range ch {
			l.mu.Lock()
			l.list = append(l.list, ev)
			l.mu.Unlock()
		}
	}()
	return l
}

func (l *eventLog) join() { <-l.done }

// latest formats the last n events, one per line.
func (l *eventLog) latest(n int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var text strings.Builder
	for _, ev := range l.list[max(len(l.list)-n, 0):] {
		fmt.Fprintln(&text, ev)
	}
	return text.String()
}

// of returns the events of one kind.
func (l *eventLog) of(kind rail.EventKind) []rail.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []rail.Event
	for _, ev := range l.list {
		if ev.Kind == kind {
			list = append(list, ev)
		}
	}
	return list
}

// fdLeakChecker runs the tests and fails if they leak file descriptors. It counts once for the whole run, because tests run in parallel.
type fdLeakChecker struct{ *testing.M }

// Run implements goleak.TestingM.
func (m fdLeakChecker) Run() int {
	_ = flag.Set("test.parallel", together) // -parallel overrides it
	before := openFiles()
	code := m.M.Run()
	// The last sockets are closed by goroutines that nothing waits for, so poll for a while.
	for end := time.Now().Add(patience); code == 0; time.Sleep(2 * time.Millisecond) {
		now := openFiles()
		if len(now) <= len(before) {
			break
		}
		if time.Now().After(end) {
			fmt.Fprintf(os.Stderr, "the tests leave files open (-run tells which test): before %v, now %v\n", before, now)
			code = 1
		}
	}
	return code
}

// openFiles lists the process's open files, except those of the runtime's poller.
func openFiles() (names []string) {
	list, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		panic(err)
	}
	for _, f := range list {
		to, err := os.Readlink("/proc/self/fd/" + f.Name())
		if err == nil && !strings.HasPrefix(to, "anon_inode:") { // the descriptor that listed the directory is already closed, and gives an error
			names = append(names, to)
		}
	}
	return names
}

// ground is a test network: the bindings of two nodes, and the cables between them.
type ground struct {
	kinds     map[string]rail.Kind
	tls       *tls.Config // for both nodes; nil for plaintext
	near, far []rail.Binding
	cables    []cable
	network   *railtest.Network // nil with real sockets
}

// lead points the forwarders that a node advertises at its current listeners.
func (g *ground) lead(p *peer) {
	for _, b := range p.Listening() {
		for _, c := range g.cables {
			if f, ok := c.(*forwarder); ok && f.address() == b.Advertise {
				f.lead(b.Address)
			}
		}
	}
}

func newGround(t testing.TB, kind string, rails int) *ground {
	g := &ground{kinds: map[string]rail.Kind{}}
	if lay := grounds[kind]; lay != nil {
		lay(t, g, rails)
		return g
	}
	if nic, named := nicModels[kind]; named || kind == railtest.KindPipe || kind == kindCards {
		var options []railtest.Option
		if kind != railtest.KindPipe {
			options = append(options, railtest.WithNIC(nic))
		}
		kind = railtest.KindPipe
		network := railtest.NewNetwork(options...)
		g.network = network
		held := &tap{Kind: network.Kind()}
		g.kinds[kind] = held
		for i := range rails {
			a, b := fmt.Sprintf("a%d", i), fmt.Sprintf("b%d", i)
			g.near = append(g.near, rail.Binding{Kind: kind, Address: a + ":1"})
			g.far = append(g.far, rail.Binding{Kind: kind, Address: b + ":1"})
			w := &pipeWire{Wire: network.Wire(a, b), tap: held, from: a + ":1"}
			for j := range rails {
				if j != i {
					w.others = append(w.others, network.Wire(fmt.Sprintf("a%d", j), b))
				}
			}
			g.cables = append(g.cables, w)
		}
		return g
	}
	if kind == kindTLS {
		g.tls = nodeTLS(t, authority(t), "127.0.0.1")
	}
	g.kinds[rail.KindTCP] = tcp.New(tcp.Config{})
	for range rails {
		f := newForwarder(t)
		g.near = append(g.near, rail.TCP("127.0.0.1:0"))
		g.far = append(g.far, rail.TCP("127.0.0.1:0", rail.Advertised(f.address())))
		g.cables = append(g.cables, f)
	}
	return g
}
