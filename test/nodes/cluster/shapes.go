package main

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/scheduler"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// shape is a kind of program with a busy grain.
type shape struct {
	name string
	// linger is how long a move may take beyond an idle grain's.
	linger time.Duration
	grain  func(*busyGrain) func(actor.Context)
	load   func(*program)
}

const ms = time.Millisecond

// The requests that worker takes. work awaits its duration, and the others are answered at once.
var (
	read = new(emptypb.Empty)
	work = durationpb.New
	done = []byte("done")
)

// tick and job are messages that a grain sends to itself.
type (
	tick struct{}
	job  struct{}
)

var shapes = []shape{
	{"short Awaits", 0, worker, func(p *program) {
		p.every(150*ms, p.asks(5*time.Second, work(time.Second)))
		p.every(400*ms, p.requests(work(700*ms)))
	}},
	{"generated clients with their own timeout", 6 * time.Second, worker, func(p *program) {
		p.every(500*ms, p.requests(work(6*time.Second), cluster.WithTimeout(30*time.Second)))
	}},
	{"exports beside reads", idleLimit, worker, exportsBesideReads},
	{"generated exports beside reads", idleLimit, worker, func(p *program) {
		p.every(3*time.Second, p.requests(&cluster.GrainRequest{MethodIndex: 8}, cluster.WithTimeout(40*time.Second)))
		p.every(300*ms, within(2*time.Second, p.requests(new(cluster.GrainRequest))))
	}},
	{"short Awaits beside a long poll", idleLimit, worker, func(p *program) {
		p.every(6*time.Second, mayBeCut(p.asks(time.Minute, work(20*time.Second))))
		p.every(300*ms, p.asks(5*time.Second, work(time.Second)))
	}},
	{"polls and posts of one type", idleLimit, room, pollsAndPosts},
	{"a one-way stream", idleLimit, worker, func(p *program) {
		p.stream(100*ms, func(to *actor.PID, number int64) error {
			p.send(to, wrapperspb.Int64(number))
			return nil
		})
	}},
	{"parts and commits", idleLimit, worker, partsAndCommits},
	{"futures in a pipeline", idleLimit, worker, pipeline(func(p *program, to *actor.PID, request any) {
		p.from.System.Root.RequestFuture(to, request, 5*time.Second)
	})},
	{"AskAsync in a pipeline", idleLimit, worker, pipeline(askAsync)},
	{"lookups without retries", 0, worker, withoutRetries},
	{"futures beside a timer", idleLimit, ticking(worker), ownRetries},
	{"many jobs", 2 * time.Second, jobs(1500 * ms), func(p *program) { p.every(200*ms, p.asks(5*time.Second, read)) }},
	{"short jobs of a slow handler", 0, jobs(10 * ms), func(p *program) { p.every(110*ms, p.asks(5*time.Second, read)) }},
	{"writing behind", 0, writeBehind, func(p *program) { p.every(100*ms, p.asks(5*time.Second, read)) }},
	{"writing behind with messages", 0, writeBehindWithMessages, func(p *program) { p.every(100*ms, p.asks(5*time.Second, read)) }},
	{"reads beside a timer's Awaits", idleLimit, ticking(refreshing), func(p *program) {
		p.every(300*ms, within(2*time.Second, p.asks(5*time.Second, read)))
	}},
	{"group commits", 0, ticking(groupCommit), func(p *program) { p.every(150*ms, p.asks(5*time.Second, read)) }},
	{"ReenterAfter, and a child", 0, delegating, func(p *program) {
		p.every(150*ms, p.asks(5*time.Second, work(300*ms)))
		p.every(150*ms, p.requests(read))
	}},
	{"saving in Stopping", 0, saver, func(p *program) { p.every(70*ms, p.asks(5*time.Second, read)) }},
	{"an idle timeout", 2 * time.Second, idling, func(p *program) { p.every(200*ms, p.asks(10*time.Second, work(2*time.Second))) }},
	{"a steady backlog", 3 * time.Second, backlogged, func(p *program) { p.every(300*ms, p.asks(5*time.Second, read)) }},
	{"a subscriber", 0, worker, subscriber},
	{"a loop", 0, looping, func(p *program) { p.every(300*ms, p.asks(5*time.Second, read)) }},
}

// worker serves the common requests. An Int64Value is a numbered part, an Int32Value a commit, and a UInt32Value a numbered call.
// A GrainRequest takes a second for each step of its index, and a millisecond for each byte.
func worker(g *busyGrain) func(actor.Context) {
	return func(c actor.Context) {
		answer := func() { c.Respond(done) }
		switch m := c.Message().(type) {
		case *emptypb.Empty:
			answer()
		case *durationpb.Duration:
			await(c, m.AsDuration(), answer)
		case *cluster.GrainRequest:
			if m.GetMethodIndex() == 0 {
				answer()
			} else {
				await(c, time.Duration(m.GetMethodIndex())*time.Second+time.Duration(len(m.GetMessageData()))*ms, answer)
			}
		case *wrapperspb.Int64Value:
			g.got++
			g.see(m.GetValue())
			await(c, 500*ms, func() {})
		case *wrapperspb.Int32Value:
			g.see(int64(m.GetValue()))
			answer()
		case *wrapperspb.UInt32Value:
			g.see(int64(m.GetValue()))
			await(c, 500*ms, answer)
		}
	}
}

// backlogged always has 1.5 s of work in its mailbox, and no Await.
func backlogged(g *busyGrain) func(actor.Context) {
	serve := worker(g)
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit:
			g.unending.Store(true)
			for range 15 {
				c.Send(c.Self(), tick{})
			}
		case tick:
			time.Sleep(100 * ms)
			c.Send(c.Self(), tick{})
		default:
			serve(c)
		}
	}
}

// exportsBesideReads also has reads with a short deadline that must look the grain up, and so meet each stage of a move.
func exportsBesideReads(p *program) {
	p.every(3*time.Second, p.asks(40*time.Second, work(8*time.Second)))
	p.every(300*ms, p.asks(0, read))
	p.every(700*ms, func() error {
		p.from.cluster.PidCache.Remove(p.identity, busyKind)
		return p.asks(2500*ms, read)()
	})
}

// room keeps each poll until the next post, or for 12 s.
func room(*busyGrain) func(actor.Context) {
	news := make(chan struct{})
	return func(c actor.Context) {
		switch m, _ := c.Message().([]byte); string(m) {
		case "poll":
			awaitEvent(c, 12*time.Second, news, func() { c.Respond(done) })
		case "post":
			close(news)
			news = make(chan struct{})
			c.Respond(done)
		}
	}
}

func pollsAndPosts(p *program) {
	p.every(4*time.Second, mayBeCut(p.asks(40*time.Second, []byte("poll"))))
	p.every(5*time.Second, mayBeCut(p.requests([]byte("poll"), cluster.WithTimeout(40*time.Second))))
	p.every(13*time.Second, p.asks(0, []byte("post")))
}

func partsAndCommits(p *program) {
	p.stream(50*ms, func(to *actor.PID, number int64) error {
		if number%5 > 0 {
			p.send(to, wrapperspb.Int64(number))
			return nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := p.from.Ask(ctx, to, wrapperspb.Int32(int32(number)))
		return err
	})
}

// pipeline sends one-way messages between calls, for whose answers it does not wait.
func pipeline(call func(p *program, to *actor.PID, request any)) func(*program) {
	return func(p *program) {
		p.stream(100*ms, func(to *actor.PID, number int64) error {
			if number%3 == 0 {
				p.send(to, wrapperspb.Int64(number))
			} else {
				call(p, to, wrapperspb.UInt32(uint32(number)))
			}
			return nil
		})
	}
}

func askAsync(p *program, to *actor.PID, request any) {
	self := p.from.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, lifecycle := c.Message().(actor.SystemMessage); !lifecycle {
			c.Stop(c.Self())
		}
	}))
	if err := p.from.AskAsync(p.life, to, request, self, nil); err != nil && p.life.Err() == nil {
		p.fail("busy call", "AskAsync to %v has failed: %v", p, err)
	}
}

func withoutRetries(p *program) {
	p.every(150*ms, func() error {
		pid := p.get()
		if pid == nil {
			return errors.New("no PID")
		}
		if p.from.System.Root.RequestFuture(pid, work(700*ms), 5*time.Second).Wait() != nil {
			p.locked(func() { p.unretried++ })
		}
		return nil
	})
}

// ownRetries repeats a future after a dead letter. The grain cannot know that, so it holds none, and is busy until its limit.
func ownRetries(p *program) {
	p.every(150*ms, mayBeCut(func() (err error) {
		pids := p.from.cluster.PidCache
		for range 3 {
			pid, cached := pids.Get(p.identity, busyKind)
			if !cached {
				pid = p.get()
				pids.Set(p.identity, busyKind, pid)
			}
			if err = p.from.System.Root.RequestFuture(pid, work(700*ms), 5*time.Second).Wait(); !errors.Is(err, actor.ErrDeadLetter) {
				break
			}
			pids.Remove(p.identity, busyKind)
		}
		return err
	}))
}

// ticking gives a grain a timer.
func ticking(inner func(*busyGrain) func(actor.Context)) func(*busyGrain) func(actor.Context) {
	return func(g *busyGrain) func(actor.Context) {
		receive := inner(g)
		var stop scheduler.CancelFunc
		return func(c actor.Context) {
			switch c.Message().(type) {
			case *cluster.ClusterInit:
				stop = scheduler.NewTimerScheduler(c.ActorSystem().Root).SendRepeatedly(200*ms, 200*ms, c.Self(), tick{})
			case *actor.Stopping:
				stop()
			}
			receive(c)
		}
	}
}

// refreshing is never idle, whatever its callers do.
func refreshing(g *busyGrain) func(actor.Context) {
	serve := worker(g)
	return func(c actor.Context) {
		if _, due := c.Message().(tick); due {
			await(c, 500*ms, func() {})
		}
		serve(c)
	}
}

// writeBehindWithMessages is writeBehind, but begins each write from a message to itself.
func writeBehindWithMessages(g *busyGrain) func(actor.Context) {
	dirty, writing := 0, false
	next := func(c actor.Context) {
		writing = dirty > 0
		if writing {
			c.Send(c.Self(), job{})
		}
	}
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *emptypb.Empty:
			dirty++
			g.locked(func() { g.accepted++ })
			if !writing {
				next(c)
			}
			c.Respond(done)
		case job:
			changes := dirty
			dirty = 0
			await(c, 200*ms, func() {
				g.locked(func() { g.done += changes })
				next(c)
			})
		}
	}
}

// jobs answers after 100 ms of its own work, and begins a job from a message to itself.
func jobs(each time.Duration) func(*busyGrain) func(actor.Context) {
	return func(g *busyGrain) func(actor.Context) {
		return func(c actor.Context) {
			switch c.Message().(type) {
			case *emptypb.Empty:
				time.Sleep(100 * ms)
				c.Send(c.Self(), job{})
				g.locked(func() { g.accepted++ })
				c.Respond(done)
			case job:
				await(c, each, func() { g.locked(func() { g.done++ }) })
			}
		}
	}
}

// writeBehind confirms changes at once, and writes them for as long as there are any.
func writeBehind(g *busyGrain) func(actor.Context) {
	dirty, writing := 0, false
	var write func(actor.Context)
	write = func(c actor.Context) {
		changes := dirty
		dirty = 0
		writing = changes > 0
		if writing {
			await(c, 200*ms, func() {
				g.locked(func() { g.done += changes })
				write(c)
			})
		}
	}
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *emptypb.Empty:
			dirty++
			g.locked(func() { g.accepted++ })
			if !writing {
				writing = true
				c.Send(c.Self(), job{})
			}
			c.Respond(done)
		case job:
			write(c)
		}
	}
}

// groupCommit lets calls wait for the commit that the next tick begins.
func groupCommit(*busyGrain) func(actor.Context) {
	batch := make(chan struct{})
	return func(c actor.Context) {
		switch mine := batch; c.Message().(type) {
		case *emptypb.Empty:
			awaitEvent(c, time.Minute, mine, func() { c.Respond(done) })
		case tick:
			batch = make(chan struct{})
			await(c, 20*ms, func() { close(mine) })
		}
	}
}

// delegating has no Await of its own. It forwards work to a child, and answers reads from ReenterAfter.
func delegating(g *busyGrain) func(actor.Context) {
	var child *actor.PID
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit:
			child = c.Spawn(actor.PropsFromFunc(worker(g)))
		case *durationpb.Duration:
			c.Forward(child)
		case *emptypb.Empty:
			system := c.ActorSystem()
			later := actor.NewFuture(system, time.Minute)
			time.AfterFunc(200*ms, func() { system.Root.Send(later.PID(), done) })
			c.ReenterAfter(later, func(any, error) { c.Respond(done) })
		}
	}
}

// saver counts in memory, and saves in Stopping. Its child takes a while to stop.
func saver(g *busyGrain) func(actor.Context) {
	count := 0
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit:
			c.Spawn(actor.PropsFromFunc(func(c actor.Context) {
				if _, stopping := c.Message().(*actor.Stopping); stopping {
					time.Sleep(200 * ms)
				}
			}))
		case *emptypb.Empty:
			count++
			g.locked(func() { g.accepted++ })
			c.Respond(done)
		case *actor.Stopping:
			g.locked(func() { g.done += count })
		}
	}
}

// idling stops itself when it is not called for a while.
func idling(g *busyGrain) func(actor.Context) {
	receive := worker(g)
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit:
			c.SetReceiveTimeout(500 * ms)
		case *actor.ReceiveTimeout:
			if g.life.Err() == nil { // the last calls must be answered
				c.Poison(c.Self())
			}
		}
		receive(c)
	}
}

// looping keeps sending to itself.
func looping(g *busyGrain) func(actor.Context) {
	receive := worker(g)
	return func(c actor.Context) {
		switch c.Message().(type) {
		case *cluster.ClusterInit, job:
			time.Sleep(50 * ms)
			c.Send(c.Self(), job{})
		}
		receive(c)
	}
}

// subscriber publishes to a topic that moves like any grain. It must get each confirmed publication once, and in order.
func subscriber(p *program) {
	var last int64
	pid := p.from.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.Int64Value); ok {
			if last++; m.GetValue() != last {
				p.fail("publication", "the subscriber of %v gets %d instead of %d", p, m.GetValue(), last)
			}
			p.locked(func() { p.done++ })
		}
	}))
	if _, err := p.from.cluster.SubscribeByPid(p.identity, pid); err != nil {
		p.fail("publication", "subscribing to %v has failed: %v", p, err)
	}
	var number int64
	p.loop(10*ms, func() {
		number++
		if _, err := p.from.cluster.Publisher().Publish(context.Background(), p.identity, wrapperspb.Int64(number)); err != nil {
			p.fail("publication", "publishing to %v has failed: %v", p, err)
		}
		p.locked(func() { p.accepted++ })
	})
}
