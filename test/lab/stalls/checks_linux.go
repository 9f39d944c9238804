package main

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const ms = time.Millisecond

// check is one comparison. run returns its figures as text, and whether they meet its limit.
type check struct {
	name string
	run  func(runs int) (string, bool)
}

// incast is two switch ports of 25 Mbit/s, each with a queue of 10 ms.
var incast = lab.Options{Rails: 2, Delay: time.Nanosecond, Port: lab.Port{Rate: 25e6, Queue: 32 << 10}}

func checks() []check {
	all := []check{
		{"incast-requests", incastRequests},
		{"incast-failover", incastFailover},
		{"connections/1-sender", func(runs int) (string, bool) { return connections(runs, 1) }},
		{"connections/4-senders", func(runs int) (string, bool) { return connections(runs, 4) }},
	}
	for _, c := range []struct {
		name string
		cut  lab.Cut
	}{
		{"blackhole", lab.Cut{Kind: lab.BlackHole}}, {"linkdown", lab.Cut{Kind: lab.LinkDown, Where: lab.B}},
		{"reset", lab.Cut{Kind: lab.Reset}}, {"data", lab.Cut{Kind: lab.OneWay, Where: lab.A}},
		{"acks", lab.Cut{Kind: lab.OneWay, Where: lab.B}},
	} {
		all = append(all, check{"pause/" + c.name, func(runs int) (string, bool) { return pauses(runs, c.cut) }})
	}
	return append(all, check{"long", long})
}

// medians runs the measurements side by side, so many times, and returns the median of each.
func medians(runs int, measurements ...func() time.Duration) []time.Duration {
	all := make([][]time.Duration, len(measurements))
	for range runs {
		var running sync.WaitGroup
		for i, measure := range measurements {
			running.Go(func() { all[i] = append(all[i], measure()) })
		}
		running.Wait()
	}
	var result []time.Duration
	for _, values := range all {
		result = append(result, lab.Median(values).Round(ms))
	}
	return result
}

func incastRequests(runs int) (string, bool) {
	s := newSite(incast, 4, nodeConfig{})
	defer s.close()
	s.load(true, 3*time.Second)
	time.Sleep(time.Duration(runs) * 2 * time.Second)
	f := s.figures()[0]
	ours, plain := lab.Median(f.Requests).Round(ms), lab.Median(f.Plain).Round(ms)
	return fmt.Sprintf("request p50 %v; on its own TCP connection %v", ours, plain), len(f.Requests) > 0 && ours <= plain+50*ms
}

// failover returns a measurement: the stall of the median sender when a port dies, until the last of its connections there has moved.
func failover(senders, connections int) func() time.Duration {
	return func() time.Duration {
		s := newSite(incast, senders, nodeConfig{Connections: connections})
		defer s.close()
		s.load(false, 4*time.Second)
		must(s.Cut(0, lab.Cut{Kind: lab.BlackHole}))
		time.Sleep(3 * time.Second)
		var stalls []time.Duration
		for _, f := range s.figures() {
			stalls = append(stalls, cmp.Or(f.Stalls[0], patience))
		}
		return lab.Median(stalls)
	}
}

func incastFailover(runs int) (string, bool) {
	m := medians(runs, failover(4, 1), failover(1, 1))
	return fmt.Sprintf("stall of four senders %v; of a lone one %v", m[0], m[1]), m[0] < patience && m[0] <= max(500*ms, m[1]*3/2)
}

func connections(runs, senders int) (string, bool) {
	m := medians(runs, failover(senders, 8), failover(senders, 1))
	return fmt.Sprintf("stall with eight connections %v; with one %v", m[0], m[1]), m[0] < patience && m[0] <= m[1]*3/2
}

// afterPause returns a measurement: how long a request takes that follows a pause, at whose end the rail in use was cut.
func afterPause(pause time.Duration, cut lab.Cut, without ...string) func() time.Duration {
	return func() time.Duration {
		s := newSite(lab.Options{Rails: 2}, 1, nodeConfig{Without: without, Standby: true})
		defer s.close()
		for range 20 { // until the round trips are measured
			time.Sleep(25 * ms)
			call(s.clients[0], askCommand, nodeproc.None{})
		}
		time.Sleep(pause)
		must(s.Cut(0, cut))
		return call(s.clients[0], askCommand, nodeproc.None{})
	}
}

func pauses(runs int, cut lab.Cut) (text string, ok bool) {
	const noise = 20 * ms
	lengths := []time.Duration{100 * ms, time.Second, 10 * time.Second}
	var measurements []func() time.Duration
	for _, pause := range lengths {
		measurements = append(measurements, afterPause(pause, cut), afterPause(pause, cut, "quiet-beats"))
	}
	m := medians(runs, measurements...)
	ok = true
	for i, pause := range lengths {
		text += fmt.Sprintf("after %v: %v (%v); ", pause, m[2*i], m[2*i+1])
		ok = ok && m[2*i] <= m[2*i+1]+noise
	}
	return text + "in parentheses with constant heartbeats", ok
}

func long(runs int) (string, bool) {
	const mbit = 100
	window := time.Duration(runs) * 3 * time.Second
	var got [2]figures
	var running sync.WaitGroup
	for i := range got {
		running.Go(func() {
			s := newSite(lab.Options{Rails: i + 1, Rates: []int64{mbit * 1e6}, Delay: 20 * ms}, 1, nodeConfig{})
			defer s.close()
			s.load(false, 4*time.Second)
			time.Sleep(window)
			got[i] = s.figures()[0]
		})
	}
	running.Wait()
	one, two := float64(got[0].Bytes)*8/1e6/window.Seconds(), float64(got[1].Bytes)*8/1e6/window.Seconds()
	return fmt.Sprintf("two rails of %d Mbit/s carry %.0f, one %.0f: %.2f times; request p50 %v", mbit, two, one, two/one,
		lab.Median(got[1].Requests).Round(ms)), two >= 1.9*one && one >= 0.85*mbit
}
