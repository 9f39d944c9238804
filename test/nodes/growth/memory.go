package main

import (
	"fmt"
	"time"

	"railyard/actors"
	"railyard/rail/railtest"
	"railyard/rma"
)

var memory = []dimension{
	{name: "3,000 releases beside open puts", small: 3000, large: 30000, run: releasesBesidePuts},
	{name: "releases before their puts end", small: 500, large: 5000, power: 1, run: earlyReleases},
	{name: "releases beside a GetV of as many pieces", small: 6500, large: 65000, power: 1, run: releasesBesideGetV},
	{name: "Free", small: 5000, large: 50000, power: 1, run: free},
	{name: "regions", small: 20000, large: 200000, power: 1, run: regions},
	{name: "leases", small: 10000, large: 100000, power: 1, run: leases},
}

func lease(s *site, pool *actors.Pool, n int, opts ...actors.LeaseOption) []*actors.Buffer {
	list := make([]*actors.Buffer, n)
	for i := range list {
		list[i] = must(pool.Lease(s.ctx, 64, readWrite, opts...))
	}
	return list
}

// useAndRelease leases one buffer after the other.
func useAndRelease(s *site, n *node, count int) {
	pool := must(n.NewPool(actors.PoolConfig{Limit: 32 << 20}))
	s.step("lease and release", func() {
		repeat(count, func() {
			buffer := lease(s, pool, 1)[0]
			buffer.Bytes()[0] = 1
			check(buffer.Release())
		})
	})
}

func awaitEmpty(pool *actors.Pool) {
	time.Sleep(3 * time.Second)
	if left := pool.Stats().Buffers; left > 0 {
		panic(fmt.Sprint(left, " buffers have not been recycled"))
	}
}

// cutOff returns an endpoint that cannot reach its peer, and a region there.
func cutOff(s *site, size int) (a *node, put func([]byte), getV func([]rma.Piece)) {
	a, b := s.pair(actors.Config{})
	e, key := must(a.Connect(s.ctx, b.Address())), must(b.Register(make([]byte, size), readWrite)).Key()
	s.wires(0, 1, func(w railtest.Wire) { w.Stall(railtest.Both) })
	return a, func(data []byte) { check(e.StartPut(key, 0, data).Err()) }, func(list []rma.Piece) { check(e.StartGetV(key, list).Err()) }
}

func releasesBesidePuts(s *site, n int) {
	a, put, _ := cutOff(s, 64)
	for _, buffer := range lease(s, must(a.NewPool(actors.PoolConfig{Limit: n << 16, NoClear: true})), n) {
		put(buffer.Bytes())
	}
	useAndRelease(s, a, 3000)
}

func earlyReleases(s *site, n int) {
	a, put, _ := cutOff(s, 64)
	pool := must(a.NewPool(actors.PoolConfig{Limit: n << 16}))
	s.step("in an outage of 1 s", func() {
		s.stall(0, 1)
		for _, buffer := range lease(s, pool, n) {
			put(buffer.Bytes())
			check(buffer.Release())
		}
		awaitEmpty(pool)
	})
}

func releasesBesideGetV(s *site, n int) {
	a, _, getV := cutOff(s, 128*n)
	getV(piecesOf(must(a.Alloc(128 * n))))
	useAndRelease(s, a, n)
}

func free(s *site, n int) {
	a, list := s.start(0, actors.Config{}), make([][]byte, n)
	s.step("Alloc", func() {
		for i := range list {
			list[i] = must(a.Alloc(4096))
		}
	})
	s.step("Free, oldest first", func() {
		for _, memory := range list {
			check(a.Free(memory))
		}
	})
}

func regions(s *site, n int) {
	a, list, memory := s.start(0, actors.Config{}), make([]*rma.Region, n), make([]byte, 64*n)
	s.step("register", func() {
		for i := range list {
			list[i] = must(a.Register(memory[64*i:][:64], readWrite))
		}
	})
	s.step("revoke", func() {
		for _, region := range list {
			check(region.Revoke())
		}
	})
}

func leases(s *site, n int) {
	a, b := s.pair(actors.Config{})
	pool := must(a.NewPool(actors.PoolConfig{Limit: n << 16, NoClear: true}))
	var list []*actors.Buffer
	s.step("lease", func() { list = lease(s, pool, n) })
	s.step("release", func() {
		for _, buffer := range list {
			check(buffer.Release())
		}
	})
	s.step("expire", func() {
		lease(s, pool, n, actors.ExpiresAfter(time.Second))
		awaitEmpty(pool)
	})
	s.step("remote owner", func() {
		lease(s, pool, n, actors.OwnedBy(b.pid("mute")))
		time.Sleep(time.Second)
		b.ActorSystem().Root.Stop(b.pid("mute"))
		awaitEmpty(pool)
	})
}
