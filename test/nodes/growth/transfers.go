package main

import (
	"context"
	"io"
	"net"
	"time"

	"railyard/actors"
	"railyard/rail/railtest"
	"railyard/rma"
)

var transfers = []dimension{
	{name: "puts canceled in a stall", small: 150, large: 1500, rails: 3, buffer: 4 << 20, power: 1, run: canceledPuts},
	{name: "many puts canceled in a stall", small: 2000, large: 20000, rails: 4, buffer: 4 << 20, power: 1, run: canceledPuts},
	{name: "open puts", small: 2000, large: 20000, rails: 2, buffer: 4 << 20, power: 1, run: openPuts},
	{name: "pieces", small: 6500, large: 65000, rails: 2, power: 1, run: pieces},
	{name: "streams", small: 400, large: 4000, rails: 2, power: 1, run: streams,
		exempt: exemption{10, "the first hundreds share the memory for windows, and each further stream needs more frames"}},
	{name: "many streams", small: 2000, large: 20000, rails: 2, power: 1, run: streams},
	{name: "rails", small: 4, large: 40, power: 1, run: rails},
	{name: "idle rails", small: 4, large: 40, power: 1, run: idleRails,
		exempt: exemption{4, "a session has at most 64 rails, and 40 take 1 % of a core"}},
	{name: "pairs of NICs", small: 4, large: 40, power: 2, run: nicPairs}, // a node tries each pair
}

func canceledPuts(s *site, n int) {
	s.wires(0, 1, func(w railtest.Wire) { w.Delay(railtest.Both, 200*time.Microsecond) })
	a, b := s.pair(actors.Config{})
	ref, data := b.Ref(must(b.Register(make([]byte, 4096), readWrite))), make([]byte, 64)
	s.step("until settled", func() {
		s.stall(0, 1)
		ctx, cancel := context.WithTimeout(s.ctx, 50*time.Millisecond)
		defer cancel()
		together(n, func(int) { _ = a.Put(ctx, ref, 0, data) }) // either outcome is right
		time.Sleep(5 * time.Second)
	})
}

func openPuts(s *site, n int) {
	a, b := s.pair(actors.Config{})
	e, key, data := must(a.Connect(s.ctx, b.Address())), must(b.Register(make([]byte, 64), readWrite)).Key(), make([]byte, 64)
	puts := func(opts ...rma.Option) {
		ops := make([]*rma.Op, n)
		for i := range ops {
			ops[i] = e.StartPut(key, 0, data, opts...)
		}
		for _, op := range ops {
			<-op.Done()
			check(op.Err())
		}
	}
	s.step("plain", func() { puts() })
	s.step("notifying", func() { puts(rma.Notify(b.pid("mute"), []byte("landed"))) })
	s.step("across an outage", func() {
		s.stall(0, 1)
		puts()
	})
	s.step("with a fence", func() { puts(rma.Fence()) })
}

// piecesOf returns every other block of 64 bytes.
func piecesOf(memory []byte) (list []rma.Piece) {
	for at := 0; at < len(memory); at += 128 {
		list = append(list, rma.Piece{Offset: uint64(at), Data: memory[at:][:64]})
	}
	return list
}

func pieces(s *site, n int) {
	a, b := s.pair(actors.Config{})
	ref, list := b.Ref(must(b.Register(make([]byte, 128*n), readWrite))), piecesOf(make([]byte, 128*n))
	s.step("five PutV", func() { repeat(5, func() { check(a.PutV(s.ctx, ref, list)) }) })
	s.step("five GetV", func() { repeat(5, func() { check(a.GetV(s.ctx, ref, list)) }) })
	pool := must(b.NewPool(actors.PoolConfig{Limit: n << 16, NoClear: true}))
	buffers := lease(s, pool, n)
	s.step("Join", func() {
		_, release, err := pool.Join(buffers, readWrite)
		check(err)
		check(release())
	})
}

func repeat(n int, f func()) {
	for range n {
		f()
	}
}

func streams(s *site, n int) {
	a, b := s.pair(actors.Config{MaxStreams: n})
	listener, conns := must(b.Listen("echo")), make([]net.Conn, n)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				_, _ = io.Copy(conn, conn) // the other end checks what it gets
				_ = conn.Close()
			}()
		}
	}()
	s.step("dial", func() {
		for i := range conns {
			conns[i] = must(a.Dial(s.ctx, b.Address(), "echo"))
		}
	})
	data := make([]byte, 128<<10)
	s.step("echo 128 KiB each", func() {
		together(n, func(i int) {
			go func() { must(conns[i].Write(data)) }()
			must(io.CopyN(io.Discard, conns[i], int64(len(data))))
		})
	})
	s.step("close", func() {
		together(n, func(i int) { check(conns[i].Close()) })
		time.Sleep(time.Second)
	})
}

func rails(s *site, n int) {
	s.rails = n
	a, b := s.pair(actors.Config{})
	ref, data := b.Ref(must(b.Register(make([]byte, 4<<20), readWrite))), make([]byte, 4<<20)
	s.step("5,000 calls", func() { repeat(5000, func() { s.call(a, b) }) })
	s.step("200 puts of 4 MiB", func() { repeat(200, func() { check(a.Put(s.ctx, ref, 0, data)) }) })
}

func idleRails(s *site, n int) {
	s.rails = n
	s.pair(actors.Config{})
	s.step("30 s", func() { time.Sleep(30 * time.Second) })
}

func nicPairs(s *site, n int) {
	s.rails = n
	s.step("connect", func() { s.pair(actors.Config{}) })
	s.step("10 s with all cut", func() {
		s.wires(0, 1, railtest.Wire.Cut)
		time.Sleep(10 * time.Second)
	})
}
