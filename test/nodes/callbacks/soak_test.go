package callbacks

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/supervision"
)

var soakTime = flag.Duration("soak", 3*time.Second, "how long TestSoak keeps its node under load")

// soakVariable has the address of the test's node, in the process of the faulty one.
const soakVariable = "RAILYARD_CALLBACK_SOAK"

// flaky is a callback that panics at its first run, and then at one in five.
type flaky struct{ panics atomic.Int64 }

func (f *flaky) run() {
	if f.panics.Load() == 0 || rand.IntN(5) == 0 {
		f.panics.Add(1)
		applicationBug()
	}
}

// flakyNotes is notes with such a bug in each method.
type flakyNotes struct {
	notes
	*flaky
}

func (s flakyNotes) TypeName(message any) string {
	if _, ok := message.(note); ok {
		s.flaky.run()
	}
	return s.notes.TypeName(message)
}

func (s flakyNotes) Encode(message any) ([]byte, error) {
	s.flaky.run()
	return s.notes.Encode(message)
}

func (s flakyNotes) Decode(name string, payload []byte) (any, error) {
	s.flaky.run()
	return s.notes.Decode(name, payload)
}

// soakState is what a counter at the faulty node answers to an empty soakState.
type soakState struct {
	Received, OutOfOrder                             uint64
	Heap                                             uint64
	Goroutines                                       int
	SubscriberPanics, PolicyPanics, SerializerPanics int64
}

var soakTypes = map[string]any{"state": soakState{}}

// faultyNode is the node of the second process.
type faultyNode struct{ subscriber, policy, serializer flaky }

// counter returns a healthy actor, which expects the numbers from 0 on.
func (f *faultyNode) counter() actor.Actor {
	var s soakState
	return actor.ReceiveFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case []byte:
			if binary.BigEndian.Uint64(m) != s.Received {
				s.OutOfOrder++
			}
			s.Received++
			echo(c)
		case soakState:
			runtime.GC()
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			s.Heap, s.Goroutines = memory.HeapAlloc, runtime.NumGoroutine()
			s.SubscriberPanics = f.subscriber.panics.Load()
			s.PolicyPanics = f.policy.panics.Load()
			s.SerializerPanics = f.serializer.panics.Load()
			c.Respond(s)
		}
	})
}

// runFaultyNode dials the test's node, tells it its address, and serves until its input ends.
func runFaultyNode(t *testing.T, peer string) {
	f := new(faultyNode)
	system := actors.NewSystem()
	system.EventStream.Subscribe(func(any) { f.subscriber.run() })
	n, err := actors.Start(system, actors.Config{
		Rails:     []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")},
		JSONTypes: soakTypes, Serializers: []actors.Serializer{flakyNotes{flaky: &f.serializer}},
		Policy: supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
			f.policy.run()
			return supervision.Directive{Action: supervision.Restart, Delay: 100 * time.Millisecond}
		}),
		Kinds: map[string]*actor.Props{"counter": actor.PropsFromProducer(f.counter), "notes": actor.PropsFromFunc(func(c actor.Context) {
			if m, ok := c.Message().(note); ok {
				c.Respond(m)
				c.Send(system.NewLocalPID("nobody"), m) // a dead letter for the subscriber
			}
		})},
	})
	require.NoError(t, err)
	system.EventStream.Subscribe(func(any) { f.subscriber.run() })
	require.NoError(t, n.Send(t.Context(), actor.NewPID(peer, "addresses"), []byte(n.Address())))
	_, _ = io.Copy(io.Discard, os.Stdin)
	require.NoError(t, n.Shutdown(t.Context()))
}

// soak is the healthy side.
type soak struct {
	t      *testing.T
	node   *actors.Node
	cables []*faultproxy.Proxy
	peer   string
}

// startSoak starts both nodes. end ends the faulty one, and returns its log.
func startSoak(t *testing.T) (s *soak, end func() string) {
	s = &soak{t: t}
	cfg := actors.Config{JSONTypes: soakTypes, Serializers: []actors.Serializer{notes{}}}
	for range 2 {
		cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0"})
		require.NoError(t, err)
		t.Cleanup(func() { _ = cable.Close() })
		target := strings.Replace(cable.Addr(), "127.0.0.1", "127.0.0.2", 1)
		cable.SetTarget(target)
		s.cables = append(s.cables, cable)
		cfg.Rails = append(cfg.Rails, rail.TCP(target, rail.Advertised(cable.Addr())))
	}
	s.node, _ = startOnLoopback(t, actors.NewSystem(), cfg)
	addresses := make(chan string, 1)
	require.NoError(t, errorOf(s.node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok {
			addresses <- string(m)
		}
	}), "addresses")))

	var log bytes.Buffer
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestSoak$", "-test.timeout="+(*soakTime+*cellLimit).String())
	child.Env = append(os.Environ(), soakVariable+"="+s.node.Address())
	child.Stdout, child.Stderr = &log, &log
	input, err := child.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	end = func() string {
		_ = input.Close()
		assert.NoError(t, child.Wait(), "%.6000s", &log)
		return log.String()
	}
	select {
	case s.peer = <-addresses:
	case <-time.After(*cellLimit):
		t.Fatal("the faulty node has not connected: ", end())
	}
	return s, end
}

func (s *soak) spawn(kind string) *actor.PID {
	pid, err := s.node.Spawn(s.t.Context(), s.peer, kind)
	require.NoError(s.t, err)
	return pid
}

func (s *soak) state(counter *actor.PID) soakState {
	state, err := actors.Ask[soakState](s.t.Context(), s.node, counter, soakState{})
	require.NoError(s.t, err)
	return state
}

// count sends numbers to a counter until ctx ends, every hundredth as a call.
func (s *soak) count(ctx context.Context, counter *actor.PID) (sent uint64) {
	for ; ctx.Err() == nil; sent++ {
		number := binary.BigEndian.AppendUint64(nil, sent)
		if sent%100 != 0 {
			assert.NoError(s.t, s.node.Send(s.t.Context(), counter, number))
			continue
		}
		assert.NoError(s.t, errorOf(s.node.Ask(s.t.Context(), counter, number)))
		time.Sleep(5 * time.Millisecond)
	}
	return sent
}

func (s *soak) sendNotes(ctx context.Context, to *actor.PID) {
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		call, cancel := context.WithTimeout(ctx, time.Second)
		_, _ = s.node.Ask(call, to, note("hello")) // many meet a panic
		cancel()
	}
}

func (s *soak) pullCables(ctx context.Context) (pulls int) {
	for ; ctx.Err() == nil; pulls++ {
		time.Sleep(500 * time.Millisecond)
		cable := s.cables[pulls%2]
		cable.Cut([]faultproxy.Fault{faultproxy.Reset, faultproxy.BlackHole}[pulls/2%2])
		time.Sleep(time.Second)
		cable.Heal()
	}
	return pulls
}

// TestSoak runs a node whose subscribers, policy and serializer panic now and then, in a process of its own, under load and pulled cables.
func TestSoak(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	if peer := os.Getenv(soakVariable); peer != "" {
		runFaultyNode(t, peer)
		return
	}
	if runtime.GOOS != "linux" {
		t.Skip("it needs the address 127.0.0.2")
	}
	s, end := startSoak(t)
	counters, echoer := []*actor.PID{s.spawn("counter"), s.spawn("counter")}, s.spawn("notes")
	ctx, cancel := context.WithTimeout(t.Context(), *soakTime)
	defer cancel()
	var load sync.WaitGroup
	sent, pulls := make([]uint64, len(counters)), 0
	for i, counter := range counters {
		load.Go(func() { sent[i] = s.count(ctx, counter) })
	}
	load.Go(func() { s.sendNotes(ctx, echoer) })
	load.Go(func() { pulls = s.pullCables(ctx) })
	time.Sleep(*soakTime / 5)
	early := s.state(counters[0])
	load.Wait()

	var last soakState
	for i, counter := range counters {
		last = s.state(counter)
		assert.Equal(t, sent[i], last.Received)
		assert.Zero(t, last.OutOfOrder)
	}
	assert.Positive(t, min(last.SubscriberPanics, last.PolicyPanics, last.SerializerPanics), "%+v", last)
	assert.Less(t, last.Heap, early.Heap+16<<20)
	assert.Less(t, last.Goroutines, early.Goroutines+50)
	log := end()
	lines, own := strings.Count(log, "\n"), strings.Count(log, "railyard: ")
	assert.Less(t, own, 100+50*int(soakTime.Minutes()))
	assert.Less(t, lines-own, 100+5*int(soakTime.Seconds()), "protoactor logs a few dead letters each second")
	t.Logf("%d pulls; sent %v\nearly: %+v\nlast: %+v\nlog: %d bytes, %d lines, %d of them Railyard's",
		pulls, sent, early, last, len(log), lines, own)
}
