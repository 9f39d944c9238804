package main

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

var peers = []dimension{
	{name: "50 clients leave beside open calls", small: 5000, large: 50000, run: departures(func(s *site, hub, other *node, n int) {
		hub.poll(s.ctx, n, other)
	})},
	{name: "50 clients leave beside watches", small: 300, large: 30000, run: departures(func(_ *site, hub, other *node, n int) {
		hub.watchers(n, other.pid("mute"))
		other.watchers(n, hub.pid("mute"))
	})},
	{name: "peers leave with 100 calls and watches each", small: 30, large: 300, power: 1, run: busyDepartures},
	{name: "calls that wait for one absent peer", small: 50, large: 500, run: absentPeer},
	{name: "peers", small: 30, large: 300, rails: 2, power: 1, run: manyPeers},
	{name: "restarts of peers at new addresses", small: 40, large: 400, rails: 2, power: 1, run: restarts},
	{name: "peers on the admin pages", small: 20, large: 200, rails: 2, power: 1, realTime: true, run: adminPages},
}

// departures measures clients that leave a hub, after open has given that work at another node.
func departures(open func(s *site, hub, other *node, n int)) func(*site, int) {
	return func(s *site, n int) {
		hub, other := s.pair(actors.Config{})
		open(s, hub, other, n)
		clients := s.crowd(hub, 2, 50, actors.Config{})
		time.Sleep(time.Second)
		s.step("leave", func() { s.stopAll(clients...) })
	}
}

func busyDepartures(s *site, n int) {
	hub := s.start(0, actors.Config{})
	clients := s.crowd(hub, 1, n, actors.Config{ShutdownWait: time.Millisecond})
	for _, client := range clients {
		hub.poll(s.ctx, 100, client)
		hub.watchers(100, client.pid("mute"))
	}
	time.Sleep(time.Second)
	s.step("leave", func() { s.stopAll(clients...) })
}

func absentPeer(s *site, n int) {
	s.rails = 2
	a := s.start(0, actors.Config{})
	ctx, cancel := context.WithTimeout(s.ctx, 3*time.Second)
	defer cancel()
	together(n, func(int) { _, _ = a.Ask(ctx, actor.NewPID(address(1, 0), "echo"), []byte("request")) }) // it fails
	s.count("dials in 3 s", s.dials.Load())
}

func manyPeers(s *site, n int) {
	hub := s.start(0, actors.Config{})
	s.step("connect", func() { s.crowd(hub, 1, n, actors.Config{}) })
	s.step("10 s idle", func() { time.Sleep(10 * time.Second) })
}

func restarts(s *site, n int) {
	hub := s.start(0, actors.Config{})
	s.step("start, call and stop", func() {
		for i := range n {
			s.stopAll(s.crowd(hub, 1+i, 1, actors.Config{})...)
		}
	})
}

func adminPages(s *site, n int) {
	hub := s.start(0, actors.Config{Admin: "127.0.0.1:0"})
	s.crowd(hub, 1, n, actors.Config{})
	time.Sleep(time.Second)
	for _, page := range []string{"api/state", "metrics"} {
		s.step("/"+page, func() {
			answer, err := http.DefaultClient.Do(must(http.NewRequestWithContext(s.ctx, http.MethodGet, hub.AdminURL()+page, nil)))
			check(err)
			defer answer.Body.Close()
			if must(io.Copy(io.Discard, answer.Body)); answer.StatusCode != http.StatusOK {
				panic(answer.Status)
			}
		})
	}
}
