package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail/railtest"
)

var calls = []dimension{
	{name: "calls in flight", small: 10000, large: 100000, power: 1, run: callsInFlight},
	{name: "cancelable Awaits at one actor", small: 3000, large: 30000, power: 1, run: awaits},
	{name: "callers that wait for credit", small: 2000, large: 20000, power: 1, run: waitingCallers},
	{name: "remote spawns", small: 5000, large: 50000, power: 1, run: spawns},
	{name: "watchers of one remote actor", small: 5000, large: 50000, power: 1, run: watchersOfOne},
	{name: "actors with a backlog", small: 3000, large: 30000, power: 1, run: backlogs},
}

func callsInFlight(s *site, n int) {
	a, b := s.pair(actors.Config{})
	var senders []*actor.PID
	b.spawn("later", func(c actor.Context) {
		switch c.Message().(type) {
		case []byte:
			senders = append(senders, c.Sender())
			b.unanswered.Add(1)
		case time.Time:
			for _, sender := range senders {
				c.Send(sender, []byte("answer"))
			}
			senders = nil
		}
	})
	var ended atomic.Int64
	s.step("open", func() {
		go together(n, func(int) {
			must(a.Ask(s.ctx, b.pid("later"), []byte("request")))
			ended.Add(1)
		})
		until(&b.unanswered, n)
	})
	s.step("answer", func() {
		b.ActorSystem().Root.Send(b.pid("later"), time.Now())
		until(&ended, n)
	})
	end := func(name string, limit time.Duration, how func(cancel func())) {
		ctx, cancel := context.WithTimeout(s.ctx, limit)
		defer cancel()
		ended := a.poll(ctx, n, b)
		s.step(name, func() {
			how(cancel)
			until(ended, n)
		})
	}
	end("cancel", time.Hour, func(cancel func()) { cancel() })
	end("expire", 3*time.Second, func(func()) {})
	end("peer is lost", time.Hour, func(func()) { s.wires(0, 1, railtest.Wire.Cut) })
}

func awaits(s *site, n int) {
	a, b := s.pair(actors.Config{})
	var began, ended atomic.Int64
	b.spawn("awaits", func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			actors.Await(actors.Cancelable(c), func(ctx context.Context) (struct{}, error) {
				began.Add(1)
				<-ctx.Done()
				return struct{}{}, ctx.Err()
			}, func(struct{}, error) { ended.Add(1) })
		}
	})
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	s.step("open", func() {
		go together(n, func(int) { _, _ = a.Ask(ctx, b.pid("awaits"), []byte("request")) }) // it is canceled
		until(&began, n)
	})
	s.step("cancel", func() {
		cancel()
		until(&ended, n)
	})
	s.step("a minute later", func() { time.Sleep(time.Minute) })
}

func waitingCallers(s *site, n int) {
	a, b := s.pair(actors.Config{})
	b.spawn("slow", func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			time.Sleep(10 * time.Microsecond)
			c.Respond([]byte("answer"))
		}
	})
	request := make([]byte, 16<<10)
	s.step("until answered", func() { together(n, func(int) { must(a.Ask(s.ctx, b.pid("slow"), request)) }) })
}

func spawns(s *site, n int) {
	a, b := s.pair(actors.Config{Kinds: map[string]*actor.Props{"echo": echo}, MaxSpawned: n})
	pids := make([]*actor.PID, n)
	s.step("spawn", func() {
		for i := range pids {
			pids[i] = must(a.Spawn(s.ctx, b.Address(), "echo"))
		}
	})
	s.step("watch", func() {
		a.spawn("watcher", func(c actor.Context) {
			if _, ok := c.Message().(*actor.Started); ok {
				for _, pid := range pids {
					c.Watch(pid)
				}
			}
		})
		time.Sleep(time.Second)
	})
	s.step("one call to each", func() {
		for _, pid := range pids {
			must(a.Ask(s.ctx, pid, []byte("request")))
		}
	})
}

func watchersOfOne(s *site, n int) {
	a, b := s.pair(actors.Config{})
	var ended *atomic.Int64
	s.step("watch", func() {
		ended = a.watchers(n, b.pid("mute"))
		time.Sleep(time.Second)
	})
	s.step("stop", func() {
		b.ActorSystem().Root.Stop(b.pid("mute"))
		until(ended, n)
	})
}

func backlogs(s *site, n int) {
	a, b := s.pair(actors.Config{})
	for i := range n {
		pid := b.spawn(fmt.Sprint("busy", i), func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				time.Sleep(time.Hour)
			}
		})
		repeat(3, func() { check(a.Send(s.ctx, b.pid(pid.Id), []byte("job"))) })
	}
	time.Sleep(time.Second)
	s.step("5 s", func() { time.Sleep(5 * time.Second) })
}
