package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/lab"
)

const (
	nodeCommand = "node"
	port        = 7400
	patience    = time.Minute
)

// job is a node process's task. Without a load, it serves.
type job struct {
	Rails        int
	Load         string
	Skip, Window time.Duration
	// Until, if set, ends the run without figures once the trace contains it.
	Until string
}

type result struct {
	PerSecond float64
	P99       time.Duration
	Trace     []string
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// serveIfNode does not return in a process that was started as a node.
func serveIfNode() {
	if len(os.Args) != 3 || os.Args[1] != nodeCommand {
		return
	}
	var j job
	check(json.Unmarshal([]byte(os.Args[2]), &j))
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	cfg := actors.Config{Secret: []byte("the same on both nodes of the lab"), NoPolling: true} // polling would starve other cells
	var server []string
	for i := range j.Rails {
		cfg.Rails = append(cfg.Rails, rail.Card(fmt.Sprint("rail", i), port))
		server = append(server, fmt.Sprintf("%s:%d", lab.CardAddress(lab.B, i), port))
	}
	node := must(actors.Start(system, cfg))
	if j.Load == "" {
		serve(system, node)
	}
	time.AfterFunc(j.Skip+j.Window+patience, func() { log.Fatalf("the %s load hangs", j.Load) })
	check(node.AddPeer(server...))
	c := &client{root: system.Root, node: node, sink: actor.NewPID(server[0], "sink")}
	c.peer = must(node.Connect(context.Background(), server[0]))
	check(json.NewEncoder(os.Stdout).Encode(c.measure(j)))
	os.Exit(0)
}

// serve answers requests with its region's key, checks the order of messages, and confirms each block of a stream.
func serve(system *actor.ActorSystem, node *actors.Node) {
	key := must(must(node.Register(make([]byte, 4<<20), rma.RemoteWrite)).Key().MarshalBinary())
	next := uint64(0)
	must(system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		m, ok := c.Message().(*wrapperspb.BytesValue)
		if !ok {
			return
		}
		if number := binary.LittleEndian.Uint64(m.GetValue()); number != next {
			log.Fatalf("message %d arrived in place of %d", number, next)
		}
		if next++; c.Sender() != nil {
			c.Respond(wrapperspb.Bytes(key))
		}
	}), "sink"))
	listener := must(node.Listen("sink"))
	fmt.Println("ready")
	conn, block := must(listener.Accept()), make([]byte, streamBlock)
	for {
		must(io.ReadFull(conn, block))
		must(conn.Write(block[:1]))
	}
}

// measure runs the load. Every operation that ends after j.Skip counts, even if it began before.
func (c *client) measure(j job) result {
	l := loads[slices.IndexFunc(loads, func(l load) bool { return l.name == j.Load })]
	operation := l.prepare(c)
	fmt.Println("ready")
	began := time.Now()
	var mu sync.Mutex
	var latencies []time.Duration
	var r result
	var workers sync.WaitGroup
	for worker := range l.workers {
		workers.Go(func() {
			for from := time.Since(began); from < j.Skip+j.Window; {
				operation(worker)
				end := time.Since(began)
				if l.pace > 0 {
					time.Sleep(l.pace - end%l.pace)
				}
				to := time.Since(began)
				if end > j.Skip {
					inside := min(to, j.Skip+j.Window) - max(from, j.Skip)
					mu.Lock()
					latencies = append(latencies, end-from)
					r.PerSecond += float64(inside) / float64(to-from) / j.Window.Seconds()
					mu.Unlock()
				}
				from = to
			}
		})
	}
	trace := c.trace(began, j)
	if j.Until != "" {
		return result{Trace: trace}
	}
	workers.Wait()
	slices.Sort(latencies)
	r.P99, r.Trace = latencies[len(latencies)*99/100], trace
	return r
}

// trace describes the rails twice a second, and each failure.
func (c *client) trace(began time.Time, j job) (lines []string) {
	events, tick := c.node.Events().Subscribe(context.Background()), time.Tick(500*time.Millisecond)
	for time.Since(began) < j.Skip+j.Window {
		line := ""
		select {
		case e := <-events:
			if e.Kind != rail.RailRetired {
				continue
			}
			line = fmt.Sprintf(" rail %d: %v", e.Rail, e.Cause)
		case <-tick:
			for _, r := range c.peer.Rails() {
				line += fmt.Sprintf(" | %s %s weight %.1f, %.2f MB/s, %d kB", r.Local, r.State, r.Weight, r.Rate/1e6, r.BytesOut/1000)
			}
		}
		lines = append(lines, fmt.Sprintf("%.1f s%s", time.Since(began).Seconds(), line))
		if j.Until != "" && strings.Contains(line, j.Until) {
			break
		}
	}
	return lines
}
