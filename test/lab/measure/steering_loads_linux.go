package main

import (
	"context"
	"encoding/binary"
	"io"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/endpoint"
	"railyard/rma"
)

// load is a closed loop: each worker repeats one operation, at most once per pace.
type load struct {
	name    string
	workers int
	pace    time.Duration
	prepare func(*client) func(worker int)
}

var loads = []load{
	{"requests", 1, 5 * time.Millisecond, func(c *client) func(int) { return func(int) { c.ask(1, 2<<10) } }},
	{"messages", 16, 0, func(c *client) func(int) { return func(int) { c.ask(32, 1<<10) } }},
	{"stream", 32, 0, (*client).stream},
	{"put4k", 32, 0, puts(4 << 10)},
	{"serial", 1, 0, puts(1 << 20)},
	{"bulk", 8, 0, puts(256 << 10)},
	{floodBesideCalls, 16, 0, func(c *client) func(int) { return func(int) { c.ask(16, 16<<10) } }},
}

const streamBlock = 32 << 10

// floodBesideCalls is the load whose latencies are not its own, but those of small calls to another actor.
const floodBesideCalls = "flood"

type client struct {
	node
	peer *endpoint.Endpoint
	sink *actor.PID

	mu   sync.Mutex // orders what the workers send
	sent uint64
}

// ask sends n numbered messages, and returns the reply to the last.
func (c *client) ask(n, size int) []byte {
	next := func() *wrapperspb.BytesValue {
		b := make([]byte, size)
		binary.LittleEndian.PutUint64(b, c.sent)
		c.sent++
		return wrapperspb.Bytes(b)
	}
	c.mu.Lock()
	for range n - 1 {
		c.root.Send(c.sink, next())
	}
	reply := c.root.RequestFuture(c.sink, next(), patience)
	c.mu.Unlock()
	return must(reply.Result()).(*wrapperspb.BytesValue).GetValue()
}

// poll calls the actor "status" every 5 ms until end, and returns the latencies from start on.
func (c *client) poll(start, end time.Time) (latencies []time.Duration) {
	status := actor.NewPID(c.sink.GetAddress(), "status")
	for ; time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		began := time.Now()
		try(c.root.RequestFuture(status, wrapperspb.Bytes(nil), patience).Wait())
		if began.After(start) {
			latencies = append(latencies, time.Since(began))
		}
	}
	return latencies
}

func puts(size int) func(*client) func(int) {
	return func(c *client) func(int) {
		var key rma.Key
		try(key.UnmarshalBinary(c.ask(1, 8)))
		data := make([]byte, size)
		return func(worker int) { try(c.peer.Put(context.Background(), key, uint64(worker*size), data)) }
	}
}

// stream writes a block and waits for its confirmation.
func (c *client) stream() func(int) {
	conn, block := must(c.Dial(context.Background(), c.sink.GetAddress(), "sink")), make([]byte, streamBlock)
	last := make(chan struct{})
	close(last)
	return func(int) {
		c.mu.Lock()
		must(conn.Write(block))
		before, done := last, make(chan struct{})
		last = done
		c.mu.Unlock()
		<-before
		must(io.ReadFull(conn, make([]byte, 1)))
		close(done)
	}
}
