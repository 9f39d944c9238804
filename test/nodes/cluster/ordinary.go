package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"railyard/actors"
)

// This file has the programs that are harmed by a rule which guesses what a grain means to do.

const (
	jobTime   = 4 * time.Second
	modelName = "model"
	// An upload's open calls are bounded by smallWindow, and by the slots of its grain.
	smallWindow, blockSize, uploadSlots = 4 << 20, 64 << 10, 4
)

var ordinary = []shape{
	{"a queue of jobs", idleLimit, jobQueue, func(p *program) { p.every(300*ms, p.asks(5*time.Second, read)) }},
	{"paced uploads beside a long poll", idleLimit, storing, uploads},
	{"futures that nobody awaits", idleLimit, counting, func(p *program) {
		p.stream(200*ms, func(to *actor.PID, _ int64) error {
			p.locked(func() { p.sent[to.Id] = append(p.sent[to.Id], time.Now()) })
			p.from.System.Root.RequestFuture(to, read, 5*time.Second)
			return nil
		})
	}},
	{"a polling grain " + sheds, 5 * time.Second, pollingFeed, func(p *program) { p.every(100*ms, p.asks(5*time.Second, read)) }},
	{"calls that a local actor answers", 3 * time.Second, forwarding, func(p *program) { p.every(300*ms, p.asks(5*time.Second, read)) }},
	{"work in steps", idleLimit, stepping, func(p *program) { p.every(300*ms, p.asks(5*time.Second, read)) }},
	{"patient calls beside impatient ones", idleLimit, answeringLater, func(p *program) {
		p.every(200*ms, p.asks(5*time.Second, read))
		p.every(700*ms, func() error {
			_ = p.asks(400*ms, read)() // it gives up before the answer
			return nil
		})
	}},
	{"generated calls beside exports", idleLimit, worker, func(p *program) {
		p.every(300*ms, p.requests(&cluster.GrainRequest{MethodIndex: 1, MessageData: make([]byte, 500)}))
		p.every(3*time.Second, p.asks(30*time.Second, work(6*time.Second)))
	}},
}

// jobQueue starts each job from a message to itself.
func jobQueue(g *busyGrain) func(actor.Context) {
	serve := worker(g)
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit:
			c.Send(c.Self(), job{})
		case job:
			if g.life.Err() == nil {
				g.locked(func() { g.accepted++ })
				await(c, jobTime, func() {
					g.locked(func() { g.done++ })
					c.Send(c.Self(), job{})
				})
			}
		default:
			serve(c)
		}
	}
}

// storing blocks while all its slots are taken.
func storing(g *busyGrain) func(actor.Context) {
	serve, slots := worker(g), make(chan struct{}, uploadSlots)
	return func(c actor.Context) {
		if _, block := c.Message().([]byte); !block {
			serve(c)
			return
		}
		slots <- struct{}{}
		actors.Await(c, func(context.Context) (bool, error) {
			time.Sleep(500 * ms)
			<-slots
			return true, nil
		}, func(bool, error) { c.Respond(done) })
	}
}

// uploads offers more blocks than the grain takes. Without the small Window, it keeps within what that takes.
func uploads(p *program) {
	p.from = p.members[p.size]
	p.every(6*time.Second, func() error {
		_ = p.asks(12*time.Second, work(10*time.Second))() // the move cuts it off
		return nil
	})
	var open atomic.Int64
	results := p.from.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actors.Answer); ok {
			open.Add(-1)
		}
	}))
	pause, block := 200*ms, make([]byte, blockSize)
	if p.profile.moves {
		pause = 40 * ms
	}
	p.stream(pause, func(to *actor.PID, _ int64) error {
		if p.from.AskAsync(p.life, to, block, results, nil) == nil && open.Add(1) > 2*smallWindow/blockSize {
			p.fail("backpressure", "%v has %d blocks open", p, open.Load())
		}
		return nil
	})
}

// counting answers nothing.
func counting(g *busyGrain) func(actor.Context) {
	return func(c actor.Context) {
		if _, event := c.Message().(*emptypb.Empty); event {
			g.got++
		}
	}
}

// pollingFeed always has an Await open, and serves reads at a fifth of its capacity.
func pollingFeed(g *busyGrain) func(actor.Context) {
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit, tick:
			if g.life.Err() == nil {
				await(c, 1500*ms, func() { c.Send(c.Self(), tick{}) })
			}
		case *emptypb.Empty:
			time.Sleep(20 * ms)
			c.Respond(done)
		}
	}
}

// model is an actor of each node.
func model(c actor.Context) {
	if _, ok := c.Message().(*emptypb.Empty); ok {
		await(c, 3*time.Second, func() { c.Respond(done) })
	}
}

func forwarding(*busyGrain) func(actor.Context) {
	return func(c actor.Context) {
		if _, ok := c.Message().(*emptypb.Empty); ok {
			c.Forward(c.ActorSystem().NewLocalPID(modelName))
		}
	}
}

// stepping computes for 2 s at a time, and lets reads have their turn in between.
func stepping(g *busyGrain) func(actor.Context) {
	serve := worker(g)
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit:
			c.Send(c.Self(), job{})
		case job:
			if g.life.Err() == nil {
				time.Sleep(2 * time.Second)
				c.Send(c.Self(), job{})
			}
		default:
			serve(c)
		}
	}
}

func answeringLater(*busyGrain) func(actor.Context) {
	return func(c actor.Context) {
		if _, ok := c.Message().(*emptypb.Empty); ok {
			system := c.ActorSystem()
			later := actor.NewFuture(system, time.Minute)
			time.AfterFunc(500*ms, func() { system.Root.Send(later.PID(), done) })
			c.ReenterAfter(later, func(any, error) { c.Respond(done) })
		}
	}
}

// blocking sleeps for each Duration, and counts its clean-ups as done.
func blocking(g *busyGrain) func(actor.Context) {
	return func(c actor.Context) {
		switch m := c.Message().(type) {
		case *durationpb.Duration:
			select {
			case <-time.After(m.AsDuration()):
			case <-g.over:
			}
		case *emptypb.Empty:
			c.Respond(done)
		case *actor.Stopping:
			g.locked(func() { g.done++ })
		}
	}
}
