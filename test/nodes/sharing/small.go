package main

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// smallInFlight is how many bytes of small puts or gets are open at a time, at least. That is more than the path holds.
const smallInFlight = 512 << 10

// smallTraffic is a steady load of messages, puts or gets of up to 16 KiB beside bulk. They are in no flow with it, but have limits of
// their own.
type smallTraffic struct {
	links       links
	bulk, small kind
	size        int
	load        float64       // the part of totalRate that it asks for; 0: all that it can get
	late        time.Duration // by how much it starts after the bulk
}

func newSmallTraffic(seed uint64) smallTraffic {
	r := rand.New(rand.NewPCG(seed, 2))
	c := smallTraffic{
		links: randomLinks(r, tunedBuffer),
		bulk:  []kind{bulkKinds[0], bulkKinds[1], commonKinds[0], commonKinds[1]}[r.IntN(4)],
		small: commonKinds[r.IntN(3)],
		size:  int(math.Exp2(10 + 4*r.Float64())),
		late:  time.Duration(r.IntN(2)) * 50 * time.Millisecond,
	}
	if r.IntN(3) == 0 {
		c.load = 0.05 + 0.35*r.Float64()
		c.links.delay *= time.Duration(1 + 9*r.IntN(2))
	}
	return c
}

func (c smallTraffic) String() string {
	load := "unlimited"
	if c.light() {
		load = fmt.Sprintf("a load of %.2f in", c.load)
	}
	return fmt.Sprintf("%s %ss of %d bytes beside %s, %v", load, c.small.name, c.size, c.bulk.name, c.links)
}

func (c smallTraffic) light() bool { return c.load > 0 }

func (c smallTraffic) floods() bool { return c.small.name == "message" }

func (c smallTraffic) check(t *testing.T) (measured, problem string) {
	small, bulk := c.run(t)
	switch {
	case small < 0.9*c.load:
		problem = "light traffic does not get what it asks for"
	case small+bulk < 0.8:
		problem = "the rails are not filled"
	case c.light():
	case c.bulk.background && small < 0.7:
		problem = "the background does not yield to small traffic"
	case bulk < 0.02:
		problem = "the bulk starves"
	case !c.bulk.background && c.floods() && min(small, bulk) < 0.3:
		problem = "bulk and a flood do not share the rails"
	}
	return fmt.Sprintf("shares %.2f and %.2f", small, bulk), problem
}

// run returns the parts of totalRate that the small traffic and the bulk get.
func (c smallTraffic) run(t *testing.T) (small, bulk float64) {
	const piece = 128 << 10 // of the bulk; it is counted when it is complete
	period := 200 * time.Millisecond
	warmUp := period / 2
	if c.bulk.background && c.light() { // the bulk pauses for a trial in its first 300 ms, and then ever more rarely
		period = time.Second
	}
	s := newSite(t, c.links)
	defer s.stop()
	pieces := s.repeat(c.bulk.open(s, piece), 64)
	time.Sleep(c.late)
	count := c.start(s)
	time.Sleep(warmUp)
	count.Store(0)
	pieces.Store(0)
	time.Sleep(period)
	capacity := totalRate * period.Seconds()
	return float64(count.Load()) * float64(c.size) / capacity, float64(pieces.Load()) * piece / capacity
}

// start begins the small traffic, and counts the transfers that arrive.
func (c smallTraffic) start(s *site) *atomic.Int64 {
	if !c.floods() {
		open := max(smallInFlight, int(c.load*totalRate*longQueue.Seconds())) // light traffic keeps its pace behind a queue
		return s.repeat(c.paced(c.small.open(s, c.size)), open/c.size)
	}
	count := new(atomic.Int64)
	to := spawn(s.target, func(actor.Context) { count.Add(1) })
	send := func() error {
		return cmp.Or(s.source.Send(s.ctx, to, zeros[:c.size]), s.ctx.Err()) // Send ignores the context unless it has to wait
	}
	s.repeat(c.paced(send), 1)
	return count
}

// paced limits light traffic to its load, however many goroutines run it.
func (c smallTraffic) paced(once transfer) transfer {
	if !c.light() {
		return once
	}
	var started atomic.Int64
	began := time.Now()
	return func() error {
		time.Sleep(time.Until(began.Add(seconds(float64(started.Add(1)) * float64(c.size) / (c.load * totalRate)))))
		return once()
	}
}
