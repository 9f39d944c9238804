package paths

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
)

const (
	population = 10_000
	// ballast stands for an application's own heap, without which the collector would run all the time.
	ballast = 64 << 20
	// The warm-up lasts until the names of all actors are interned: for warmUp, and for usesToIntern operations on each.
	warmUp       = 1200 * time.Millisecond
	usesToIntern = 25
)

type node struct {
	*actors.Node
	root *actor.RootContext
}

// pair is two nodes with default settings and two rails over loopback.
type pair struct {
	b              *testing.B
	client, server node
	actors         int
}

// step performs one or more operations.
type step func(context.Context) error

func newPair(b *testing.B) *pair {
	b.Helper()
	p := &pair{b: b}
	p.client, p.server = p.start(nil), p.start(nil)
	return p
}

func (p *pair) check(err error) {
	p.b.Helper()
	if err != nil {
		p.b.Fatal(err)
	}
}

func (p *pair) start(kinds map[string]*actor.Props) node {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	n, err := actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")},
		Kinds: kinds, JSONTypes: map[string]any{"order": order{}, "event": event{}, "checked": checkedOrder{}}})
	p.check(err)
	p.b.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = n.Shutdown(ctx) // the load is cut off
	})
	return node{n, system.Root}
}

// acknowledger spawns an actor on the server that answers each request with one byte.
func (p *pair) acknowledger() *actor.PID {
	pid := p.server.root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if c.Sender() != nil {
			c.Respond([]byte{1})
		}
	}))
	return actor.NewPID(p.server.Address(), pid.Id)
}

// echoes spawns actors on the server that return each string, and ignore other messages.
func (p *pair) echoes(count int, options ...actor.PropsOption) []*actor.PID {
	props := actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.StringValue); ok {
			c.Respond(m)
		}
	}, options...)
	p.actors = count
	pids := make([]*actor.PID, count)
	for i := range pids {
		pid, err := p.server.root.SpawnNamed(props, fmt.Sprint("a", i))
		p.check(err)
		pids[i] = actor.NewPID(p.server.Address(), pid.Id)
	}
	return pids
}

func (p *pair) measure(workers, batch int, s step) {
	p.measureEach(workers, batch, func() step { return s })
}

// measureEach runs a step of its own in each worker. A step counts as batch operations.
func (p *pair) measureEach(workers, batch int, newStep func() step) {
	b, heap := p.b, make([]byte, ballast)
	steps := make([]step, workers)
	for i := range steps {
		steps[i] = newStep()
	}
	var left atomic.Int64
	left.Store(int64(p.actors * usesToIntern))
	end := time.Now().Add(warmUp)
	p.run(steps, func() bool { return left.Add(-int64(batch)) > 0 || time.Now().Before(end) })
	runtime.GC()
	defer runtime.KeepAlive(heap)
	if *turn > 0 {
		p.takeTurns(steps, batch)
		return
	}
	left.Store(int64(b.N))
	b.ReportAllocs()
	b.ResetTimer()
	before := p.usage()
	p.run(steps, func() bool { return left.Add(-int64(batch))+int64(batch) > 0 })
	after := p.usage()
	b.StopTimer()
	b.ReportMetric(float64(after.cpu-before.cpu)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(float64(after.calls-before.calls)/float64(b.N), "syscalls/op")
}

func (p *pair) run(steps []step, more func() bool) {
	var all sync.WaitGroup
	for _, s := range steps {
		all.Go(func() {
			ctx, cancel := context.WithCancel(context.Background()) // as a request handler's can be
			defer cancel()
			for more() {
				if err := s(ctx); err != nil {
					p.b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// usage is what the process has spent. calls counts the system calls that read or write.
type usage struct {
	cpu   time.Duration
	calls int64
}

func (p *pair) usage() usage {
	var r unix.Rusage
	p.check(unix.Getrusage(unix.RUSAGE_SELF, &r))
	text, err := os.ReadFile("/proc/self/io")
	p.check(err)
	var bytes, reads, writes int64
	_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d\nsyscr: %d\nsyscw: %d", &bytes, &bytes, &reads, &writes)
	p.check(err)
	return usage{cpu: time.Duration(r.Utime.Nano() + r.Stime.Nano()), calls: reads + writes}
}
