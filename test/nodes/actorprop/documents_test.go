package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rail/railtest"
	"railyard/rma"
)

// TestDocuments sends messages that take time to decode among small ones and calls, while rails fail and the server restarts.
func TestDocuments(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range chosen.All() {
		hung := time.AfterFunc(2*time.Minute, func() { panic(fmt.Sprintf("VIOLATION: seed %d does not end", seed)) })
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { runDocuments(t, seed) }) })
		hung.Stop()
	}
}

// patience is the deadline of waits that must not reach it. Nothing in a run lasts that long.
const patience = 5 * time.Minute

func oneOf[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func runDocuments(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	l := &library{t: t, network: railtest.NewNetwork(), rails: 1 + rng.IntN(3),
		latest: make(map[string]int), exited: make(map[*actor.ActorSystem]int)}
	delay, rate := oneOf(rng, 50*time.Microsecond, 2*time.Millisecond), oneOf(rng, 20_000_000, 1_000_000_000)
	mend := func(w railtest.Wire) {
		w.Heal()
		w.Delay(railtest.Both, delay)
		w.Slow(railtest.Both, rate)
	}
	l.allWires(mend)
	l.server = l.start("server")
	var clients sync.WaitGroup
	for i, host := range libraryHosts[1:] {
		c := &borrower{library: l, rng: rand.New(rand.NewPCG(seed, uint64(i+1))), host: host, node: l.start(host)}
		clients.Go(c.run)
	}
	for range 6 {
		time.Sleep(time.Duration(rng.IntN(80)) * time.Millisecond)
		l.trouble(rng)
		l.allWires(mend)
	}
	clients.Wait()
	time.Sleep(time.Minute)
	l.check(l.stop(l.server, patience) == nil, "the Shutdown of an idle server fails")
	time.Sleep(time.Minute) // for protoactor's timers
	for id, e := range l.entries {
		l.check(e.handled || e.reported || e.inMailboxAtExit, "document %d of %s is lost without a report", id, e.queue)
		l.check(!e.handled || !e.notRun, "document %d of %s was handled, and is reported as certainly not", id, e.queue)
	}
}

// trouble breaks one rail for a while, or restarts the server. A silent rail makes its sessions recall their frames.
func (l *library) trouble(rng *rand.Rand) {
	client, serverRail := oneOf(rng, libraryHosts[1:]...), rng.IntN(l.rails)
	switch kind := rng.IntN(10); {
	case kind < 3:
		l.wires(serverRail, client, railtest.Wire.Cut)
	case kind < 7:
		l.wires(serverRail, client, func(w railtest.Wire) { w.BlackHole(railtest.Both) })
	default:
		limit := oneOf(rng, patience, patience, 5*time.Millisecond, 0)
		if limit == 0 { // the host crashes
			l.allWires(func(w railtest.Wire) { w.BlackHole(railtest.Both) })
		}
		err := l.stop(l.server, limit)
		l.check(limit != patience || !errors.Is(err, context.DeadlineExceeded), "the server's Shutdown hangs: %v", err)
		if limit == 0 {
			l.allWires(railtest.Wire.Reset)
		}
		next := l.start("server")
		l.locked(func() { l.server = next })
	}
	time.Sleep(time.Duration(rng.IntN(200)) * time.Millisecond)
}

func isReply(target *actor.PID) bool { return strings.HasPrefix(target.GetId(), "future") }

// noteLoss records the error of a document's send or call.
func (l *library) noteLoss(id int, err error) {
	l.locked(func() {
		l.entries[id].reported = true
		l.entries[id].notRun = !errors.Is(err, rma.ErrOutcomeUnknown)
	})
}

// borrower is the program of one client.
type borrower struct {
	*library
	rng   *rand.Rand
	host  string
	node  *actors.Node
	sent  []int
	calls sync.WaitGroup
}

func (c *borrower) size() int { return oneOf(c.rng, 10, 10, 10, 8<<10, 40<<10, 80<<10, 600<<10) }

func (c *borrower) run() {
	for range 80 {
		shelf := actor.NewPID(railAddress("server", 0), oneOf(c.rng, "plain", "batched", "bounded"))
		switch step := c.rng.IntN(100); {
		case step < 60:
			c.send(shelf)
		case step < 72:
			d := c.newDocument("", c.size())
			c.calls.Go(func() { c.call(shelf, d) })
		case step < 90:
			time.Sleep(time.Duration(c.rng.IntN(30_000)) * time.Microsecond)
		case step < 97:
			c.flush()
		default:
			c.watchWorker()
		}
	}
	c.calls.Wait()
	for range 3 {
		c.send(actor.NewPID(railAddress("server", 0), "plain"))
	}
	limit := oneOf(c.rng, patience, patience, 5*time.Millisecond)
	err := c.stop(c.node, limit)
	c.check(limit != patience || !errors.Is(err, context.DeadlineExceeded), "a client's Shutdown hangs: %v", err)
	if err == nil {
		c.settled("Shutdown has succeeded", c.sent, 0)
	}
}

func (c *borrower) send(to *actor.PID) {
	d := c.newDocument(c.host+" to "+to.Id, c.size())
	c.sent = append(c.sent, d.ID)
	c.node.ActorSystem().Root.Send(to, d)
}

func (c *borrower) call(to *actor.PID, d document) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	reply, err := actors.Ask[document](ctx, c.node, to, d)
	c.check(ctx.Err() == nil, "the call with document %d hangs: %v", d.ID, err)
	if err != nil {
		c.noteLoss(d.ID, err)
		return
	}
	c.check(reply.ID == d.ID, "the call with document %d gets the reply to %d", d.ID, reply.ID)
}

func (c *borrower) flush() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	e, err := c.node.Connect(ctx, railAddress("server", 0))
	if err == nil {
		err = e.Flush(ctx)
	}
	c.check(ctx.Err() == nil, "a flush hangs: %v", err)
	if err == nil {
		c.settled("Flush has succeeded", c.sent, time.Second) // it does not wait for the reports of an earlier session
	}
}

// watchWorker has an actor of the server send its results to its watcher, and stop.
func (c *borrower) watchWorker() {
	var server *actors.Node
	c.locked(func() { server = c.server })
	sizes := []int{c.size(), c.size(), c.size(), c.size()}
	results := make(chan int, len(sizes))
	worker := server.ActorSystem().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().([]byte); ok {
			for _, size := range sizes {
				d := c.newDocument("worker "+ctx.Self().Id, size)
				results <- d.ID
				ctx.Send(ctx.Sender(), d)
			}
			ctx.Stop(ctx.Self())
		}
	}))
	terminated := make(chan actor.TerminatedReason, 1)
	c.node.ActorSystem().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			remote := actor.NewPID(server.Address(), worker.Id)
			ctx.Watch(remote)
			ctx.Request(remote, []byte{})
		case *actor.Terminated:
			terminated <- m.Why
		default:
			c.receive(ctx)
		}
	}))
	select {
	case why := <-terminated:
		if why == actor.TerminatedReason_Stopped {
			c.settled("Terminated has arrived", []int{<-results, <-results, <-results, <-results}, 0)
		}
	case <-time.After(patience):
		c.check(false, "Terminated does not arrive")
	}
}
