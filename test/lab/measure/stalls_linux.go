package main

import (
	"cmp"
	"flag"
	"fmt"
	"time"

	"railyard/rail"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// incast is two switch ports of 25 Mbit/s, each with a queue of 10 ms.
var incast = lab.Options{Rails: 2, Delay: time.Nanosecond, Port: lab.Port{Rate: 25e6, Queue: 32 << 10}}

func stallsSuite() func(*report) {
	runs := flag.Int("runs", 3, "runs of each measurement; the median counts")
	return func(r *report) {
		requireUsage(*runs > 0, "-runs must be positive")
		r.run("incast-requests", func() { incastRequests(r, *runs) })
		r.run("incast-failover", func() { incastFailover(r, *runs) })
		r.run("connections/1-sender", func() { connections(r, *runs, 1) })
		r.run("connections/4-senders", func() { connections(r, *runs, 4) })
		r.run("pause/blackhole", func() { pauses(r, *runs, lab.Cut{Kind: lab.BlackHole}) })
		r.run("pause/linkdown", func() { pauses(r, *runs, lab.Cut{Kind: lab.LinkDown, Where: lab.B}) })
		r.run("pause/reset", func() { pauses(r, *runs, lab.Cut{Kind: lab.Reset}) })
		r.run("pause/data", func() { pauses(r, *runs, lab.Cut{Kind: lab.OneWay, Where: lab.A}) })
		r.run("pause/acks", func() { pauses(r, *runs, lab.Cut{Kind: lab.OneWay, Where: lab.B}) })
		r.run("long", func() { long(r, *runs) })
	}
}

// fanIn describes a server on host B, and its clients on host A.
type fanIn struct {
	clients, connections int
	// standby puts every NIC but the first on standby, so that it is known which one is in use.
	standby bool
}

// start starts the nodes, and returns the clients once their rails are up.
func (f fanIn) start(s *site) (clients processes) {
	s.start(lab.B, f.config(s, lab.B, port))
	for range f.clients {
		p := s.start(lab.A, f.config(s, lab.A, 0))
		call(p, connectCommand, serverAddress(0, port))
		s.await("the rails", func() bool { return stateOf(p).railsUp() >= s.Rails()*f.connections })
		figuresOf(p)
		clients = append(clients, p)
	}
	return clients
}

func (f fanIn) config(s *site, side lab.Side, port int) nodeConfig {
	config := nodeConfig{Traffic: &trafficRole{Putters: 16, PutSize: 256 << 10, RequestSize: 64, Pause: 10 * ms, Echo: side == lab.B}}
	for nic := range s.Rails() {
		binding := fmt.Sprintf("%s:%d,connections=%d", s.Address(side, nic), port, f.connections)
		if f.standby && nic > 0 {
			binding += ",role=standby"
		}
		config.Rails = append(config.Rails, binding)
	}
	return config
}

// loadAll starts every client's load, and lets it settle. With plain, the first client also makes requests on a TCP connection.
func loadAll(clients processes, plain bool, settle time.Duration) {
	for i, p := range clients {
		call(p, loadCommand, plain && i == 0)
	}
	time.Sleep(settle)
	figuresOf(clients...)
}

// medians runs the measurements side by side, so many times, and returns the median of each.
func medians(runs int, measurements ...func() time.Duration) (result []time.Duration) {
	all := make([][]time.Duration, len(measurements))
	for range runs {
		values := together(len(measurements), func(i int) time.Duration { return measurements[i]() })
		for i, value := range values {
			all[i] = append(all[i], value)
		}
	}
	for _, values := range all {
		result = append(result, lab.Median(values).Round(ms))
	}
	return result
}

func incastRequests(r *report, runs int) {
	s := newSite(incast)
	defer s.close()
	clients := fanIn{clients: 4, connections: 1}.start(s)
	loadAll(clients, true, 3*time.Second)
	time.Sleep(time.Duration(runs) * 2 * time.Second)
	f := figuresOf(clients...)[0]
	ours, plain := lab.Median(f.Requests).Round(ms), lab.Median(f.Plain).Round(ms)
	r.expect(len(f.Requests) > 0 && ours <= plain+50*ms, "request p50 %v; on its own TCP connection %v", ours, plain)
}

// failover returns a measurement: the stall of the median sender when a port dies, until the last of its connections there has moved.
func failover(senders, connections int) func() time.Duration {
	return func() time.Duration {
		s := newSite(incast)
		defer s.close()
		clients := fanIn{clients: senders, connections: connections}.start(s)
		loadAll(clients, false, 4*time.Second)
		must(s.Cut(0, lab.Cut{Kind: lab.BlackHole}))
		time.Sleep(3 * time.Second)
		var stalls []time.Duration
		for _, f := range figuresOf(clients...) {
			stalls = append(stalls, cmp.Or(f.Failovers[0], patience))
		}
		return lab.Median(stalls)
	}
}

func incastFailover(r *report, runs int) {
	m := medians(runs, failover(4, 1), failover(1, 1))
	r.expect(m[0] < patience && m[0] <= max(500*ms, m[1]*3/2), "stall of four senders %v; of a lone one %v", m[0], m[1])
}

func connections(r *report, runs, senders int) {
	m := medians(runs, failover(senders, 8), failover(senders, 1))
	r.expect(m[0] < patience && m[0] <= m[1]*3/2, "stall with eight connections %v; with one %v", m[0], m[1])
}

// afterPause returns a measurement: how long a request takes that follows a pause, at whose end the rail in use was cut.
func afterPause(pause time.Duration, cut lab.Cut) func() time.Duration {
	return func() time.Duration {
		s := newSite(lab.Options{Rails: 2})
		defer s.close()
		client := fanIn{clients: 1, connections: 1, standby: true}.start(s)[0]
		for range 20 { // until the round trips are measured
			time.Sleep(25 * ms)
			call(client, askCommand, nodeproc.None{})
		}
		time.Sleep(pause)
		must(s.Cut(0, cut))
		return call(client, askCommand, nodeproc.None{})
	}
}

func pauses(r *report, runs int, cut lab.Cut) {
	// A pause must cost nothing: the request is noticed within one heartbeat, and moves after the shortest timeout.
	const noise = 20 * ms
	health := rail.HealthConfig{}.WithDefaults()
	limit := health.Beat + health.Floor + noise
	lengths := []time.Duration{100 * ms, time.Second, 10 * time.Second}
	var measurements []func() time.Duration
	for _, pause := range lengths {
		measurements = append(measurements, afterPause(pause, cut))
	}
	m := medians(runs, measurements...)
	for i, pause := range lengths {
		r.expect(m[i] <= limit, "after %v: %v; the limit is %v", pause, m[i], limit)
	}
}

func long(r *report, runs int) {
	const mbit = 100
	window := time.Duration(runs) * 3 * time.Second
	got := together(2, func(i int) figures {
		s := newSite(lab.Options{Rails: i + 1, Rates: []int64{mbit * 1e6}, Delay: 20 * ms})
		defer s.close()
		clients := fanIn{clients: 1, connections: 1}.start(s)
		loadAll(clients, false, 4*time.Second)
		time.Sleep(window)
		return figuresOf(clients...)[0]
	})
	one, two := float64(got[0].Bytes)*8/1e6/window.Seconds(), float64(got[1].Bytes)*8/1e6/window.Seconds()
	r.expect(two >= 1.9*one && one >= 0.85*mbit, "two rails of %d Mbit/s carry %.0f, one %.0f: %.2f times; request p50 %v",
		mbit, two, one, two/one, lab.Median(got[1].Requests).Round(ms))
}
