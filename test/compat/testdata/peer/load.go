package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rma"
)

const slots, slotSize = 16, 1 << 20

// sizes reach each way in which payload travels: batched, inline, chunked and striped.
var sizes = []int{8, 700, 4 << 10, 40 << 10, 8, 200 << 10, slotSize}

var ctx = context.Background()

type load struct {
	root    *actor.RootContext
	node    *actors.Node
	peer    *endpoint.Endpoint
	drivers sync.WaitGroup
	stopped atomic.Bool
	mu      sync.Mutex
	counts  map[string]int
}

// pattern returns the nth payload. Its period is odd, so a misplaced chunk shows.
func pattern(n, size int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%08d ok", n), size/11+1)[:size]
}

func payload(n int) []byte { return pattern(n, sizes[n%len(sizes)]) }

func expect(what string, got, want []byte) {
	if !bytes.Equal(got, want) {
		log.Panicf("%s: got %d bytes %.16q, want %d bytes %.16q", what, len(got), got, len(want), want)
	}
}

// count increments a counter and returns its former value.
func (l *load) count(name string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[name]++
	return l.counts[name] - 1
}

func (l *load) report() map[string]int {
	check(l.peer.Err())
	l.mu.Lock()
	counts := maps.Clone(l.counts)
	l.mu.Unlock()
	counts["rails lost"] = int(l.peer.Stats().Retired)
	for _, r := range l.peer.Rails() {
		if r.State == rail.Up || r.State == rail.Probation {
			counts["rails up"]++
			if r.Local == l.node.Address() {
				counts["first up"]++
			}
		}
	}
	return counts
}

func (l *load) serve() {
	region := must(l.node.Register(make([]byte, slots*slotSize), rma.RemoteRead|rma.RemoteWrite))
	for name, handle := range map[string]func(actor.Context, []byte){
		"key":    func(c actor.Context, _ []byte) { c.Respond(must(region.Key().MarshalBinary())) },
		"sink":   func(_ actor.Context, b []byte) { expect("message", b, payload(l.count("received"))) },
		"notify": func(_ actor.Context, b []byte) { expect("notification", b, pattern(l.count("notified"), 8)) },
	} {
		must(l.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if b, ok := c.Message().([]byte); ok {
				handle(c, b)
			}
		}), name))
	}
	must(l.root.SpawnNamed(actor.PropsFromFunc(answer), "answer"))
	listener := must(l.node.Listen("echo"))
	go func() {
		conn := must(listener.Accept())
		must(io.CopyBuffer(conn, conn, make([]byte, slotSize)))
	}()
}

func (l *load) start(address string) {
	l.peer = must(l.node.Connect(ctx, address))
	l.drivers.Go(func() {
		for range l.rounds {
			check(l.node.Send(ctx, actor.NewPID(address, "sink"), payload(l.count("sent"))))
		}
	})
	l.drivers.Go(func() {
		conn := must(l.node.Dial(ctx, address, "echo"))
		for n := range l.rounds {
			back := make([]byte, must(conn.Write(payload(n))))
			must(io.ReadFull(conn, back))
			expect("stream", back, payload(n))
			l.count("streamed")
		}
	})
	l.drivers.Go(func() { l.operate(address) })
}

// rounds paces a driver until the load is stopped.
func (l *load) rounds(yield func(int) bool) {
	for n := 0; !l.stopped.Load() && yield(n); n++ {
		time.Sleep(3 * time.Millisecond)
	}
}

// operate mirrors the peer's region. Each slot is read back before it is reused and at the end, which exposes a late write.
func (l *load) operate(address string) {
	var key rma.Key
	check(key.UnmarshalBinary(must(l.root.RequestFuture(actor.NewPID(address, "key"), []byte("?"), time.Minute).Result()).([]byte)))
	mirror, back := make([]byte, slots*slotSize), make([]byte, slots*slotSize)
	verify := func(at uint64, size int) {
		check(l.peer.Get(ctx, key, at, back[:size]))
		expect("region", back[:size], mirror[at:][:size])
		l.count("gets")
	}
	for n := range l.rounds {
		at, data := uint64(n%slots*slotSize), payload(n)
		verify(at, slotSize)
		if n%3 == 0 {
			op := l.peer.StartPut(key, at, pattern(-n, slotSize))
			time.Sleep(time.Duration(n%4) * 50 * time.Microsecond) // cancel at different stages
			check(op.Cancel(ctx))
			if errors.Is(op.Err(), rma.ErrCanceled) {
				l.count("canceled")
			}
			data = pattern(n, slotSize)
		}
		check(l.peer.Put(ctx, key, at, data, rma.Notify(actor.NewPID(address, "notify"), pattern(l.count("puts"), 8))))
		copy(mirror[at:], data)
		verify(at, len(data))
		scatter(l, key, at, mirror, n)
	}
	verify(0, len(mirror))
}
