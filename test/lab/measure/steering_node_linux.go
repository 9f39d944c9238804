package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// steeringRole makes a node a client that runs a load, or without a load the server.
type steeringRole struct{ Load string }

// measureCommand runs the client's load.
const measureCommand nodeproc.Command[job, result] = "measure"

// job says for how long a load runs before it is measured, and for how long it is measured.
type job struct {
	Skip, Window time.Duration
	// Until, if set, ends the run without figures once the trace contains it.
	Until string
}

type result struct {
	PerSecond float64
	P99       time.Duration
	Trace     []string
}

// serve returns once a client is connected and ready to measure.
func (role steeringRole) serve(n node, rails int) {
	if role.Load == "" {
		serveSink(n)
		return
	}
	var server []string
	for nic := range rails {
		server = append(server, serverAddress(nic, port))
	}
	try(n.AddPeer(server...))
	c := &client{node: n, sink: actor.NewPID(server[0], "sink")}
	c.peer = must(n.Connect(context.Background(), server[0]))
	l := loads[slices.IndexFunc(loads, func(l load) bool { return l.name == role.Load })]
	operation := l.prepare(c)
	measureCommand.Handle(n.commands, func(j job) (result, error) { return c.measure(l, operation, j), nil })
}

// serveSink answers requests with its region's key, checks the order of messages, and confirms each block of a stream.
func serveSink(n node) {
	key := n.expose(4 << 20)
	var received uint64
	n.spawn("sink", func(c actor.Context) {
		m, ok := c.Message().(*wrapperspb.BytesValue)
		if !ok {
			return
		}
		if number := binary.LittleEndian.Uint64(m.GetValue()); number != received {
			log.Fatalf("message %d arrived in place of %d", number, received)
		}
		received++
		if c.Sender() != nil {
			c.Respond(wrapperspb.Bytes(key))
		}
	})
	n.spawn("status", func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.BytesValue); ok {
			c.Respond(m)
		}
	})
	listener := must(n.Listen("sink"))
	go func() {
		for {
			go confirmBlocks(must(listener.Accept()))
		}
	}()
}

func confirmBlocks(conn io.ReadWriter) {
	for block := make([]byte, streamBlock); ; {
		must(io.ReadFull(conn, block))
		must(conn.Write(block[:1]))
	}
}

// measure runs the load. Every operation that ends after j.Skip counts, even if it began before.
func (c *client) measure(l load, operation func(worker int), j job) result {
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
	var polls []time.Duration
	if l.name == floodBesideCalls {
		workers.Go(func() { polls = c.poll(began.Add(j.Skip), began.Add(j.Skip+j.Window)) })
	}
	trace := c.trace(began, j)
	if j.Until != "" {
		return result{Trace: trace}
	}
	workers.Wait()
	if polls != nil {
		latencies = polls
	}
	slices.Sort(latencies)
	r.P99, r.Trace = latencies[len(latencies)*99/100], trace
	return r
}

// trace describes the rails twice a second, and each failure.
func (c *client) trace(began time.Time, j job) (lines []string) {
	events, tick := c.Events().Subscribe(context.Background()), time.Tick(500*time.Millisecond)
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
				line += fmt.Sprintf(" | %s %s weight %.1f, %.2f MB/s, %.1f %% lost, %d kB",
					r.Local, r.State, r.Weight, r.Rate/1e6, 100*r.Loss, r.BytesOut/1000)
			}
		}
		lines = append(lines, fmt.Sprintf("%.1f s%s", time.Since(began).Seconds(), line))
		if j.Until != "" && strings.Contains(line, j.Until) {
			break
		}
	}
	return lines
}
