package session

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
	"railyard/wire/feature"
)

// BenchmarkPut measures puts from Start to completion, including both ends and the copies.
func BenchmarkPut(b *testing.B) { benchmarkPuts(b, Terms{}) }

// BenchmarkSummedPut is BenchmarkPut with checksums.
func BenchmarkSummedPut(b *testing.B) { benchmarkPuts(b, Terms{Checksums: true}) }

func benchmarkPuts(b *testing.B, terms Terms) {
	for _, size := range []int{64, 64 << 10, 1 << 20} {
		b.Run(byteCount(size), func(b *testing.B) {
			regions := newTable()
			region, err := regions.Register(make([]byte, size), rma.RemoteWrite)
			require.NoError(b, err)
			p, data, key := newPairUnder(b, regions, terms), make([]byte, size), region.Key()
			ops := make([]Op, 16)
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				for i := range ops {
					ops[i] = Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: data}
					p.s[0].Start(p.now, &ops[i])
				}
				p.settle()
			}
			require.NotZero(b, p.done)
		})
	}
}

// BenchmarkMessages measures a burst of 64 messages of 64 bytes, including both ends.
func BenchmarkMessages(b *testing.B) {
	p := newPair(b, newTable())
	m := Message{Target: p.s[0].Intern("target"), Type: p.s[0].Intern("type"), Payload: make([]byte, 64)}
	b.ReportAllocs()
	for b.Loop() {
		for range 64 {
			if err := p.s[0].Send(p.now, &m); err != nil {
				b.Fatal(err)
			}
		}
		p.settle()
	}
}

// BenchmarkFill measures only the sender of a 1 MiB put, over a socket that takes every write in full.
func BenchmarkFill(b *testing.B) {
	p := newPair(b, newTable())
	g := p.g[0]
	data := make([]byte, 1<<20)
	ack := wire.Ack{}
	b.ReportAllocs()
	for b.Loop() {
		op := &Op{Kind: Put, Region: 1, Data: data}
		p.s[0].Start(p.now, op)
		p.carryOut(0)
		for g.Fill(p.now, &p.plan) {
			if err := g.Wrote(p.now, &p.plan, p.plan.Size()); err != nil {
				b.Fatal(err)
			}
		}
		p.now += time.Millisecond
		ack.Count = g.out.sent
		if err := g.handleAck(ack); err != nil {
			b.Fatal(err)
		}
		p.carryOut(0)
	}
}

func byteCount(n int) string {
	switch {
	case n >= 1<<20:
		return "1MiB"
	case n >= 1<<10:
		return "64KiB"
	default:
		return "64B"
	}
}

// BenchmarkUnderLock reports the time per request that each end spends in the session calls which need the endpoint's lock.
func BenchmarkUnderLock(b *testing.B) {
	for _, c := range []struct {
		name           string
		kind           OpKind // 0: a message
		size, together int
	}{
		{"message200B", 0, 200, 256}, {"message32KiB", 0, 32 << 10, 16}, {"put8B", Put, 8, 64}, {"put2KiB", Put, 2 << 10, 64},
		{"put4KiB", Put, 4 << 10, 64}, {"get4KiB", Get, 4 << 10, 64}, {"chunk1MiB", Put, 1 << 20, 4},
	} {
		for _, sums := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/checksums=%t", c.name, sums), func(b *testing.B) {
				p, region := newAgreedPair(b, c.size, sums, feature.All())
				s, key, data, ops := p.s[0], region.Key(), make([]byte, c.size), make([]Op, c.together)
				m := Message{Target: s.Intern("target"), Type: s.Intern("type"), Payload: data}
				for b.Loop() {
					start := time.Now()
					for i := range ops {
						if c.kind != 0 {
							ops[i] = Op{Kind: c.kind, Region: key.Region(), Token: key.Token(), Data: data}
							s.Start(p.now, &ops[i])
						} else if err := s.Send(p.now, &m); err != nil {
							b.Fatal(err)
						}
					}
					p.since(0, start)
					p.settle()
				}
				b.ReportMetric(float64(p.locked[0])/float64(b.N*c.together), "initiator-ns")
				b.ReportMetric(float64(p.locked[1])/float64(b.N*c.together), "target-ns")
			})
		}
	}
}
