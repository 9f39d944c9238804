package main

import (
	"time"

	"railyard/test/internal/steergen"
)

// This file runs a site's loads on plain TCP, which is their yardstick.

// bulkLoads returns the loads that keep twice as much in flight as the rails hold, and several operations.
func bulkLoads(spec steergen.Site) (bulk []steergen.Load) {
	holds := spec.Rate() * (spec.RoundTrip() + 4*wakeup).Seconds()
	for _, l := range spec.Loads {
		several := l.Kind == steergen.Flood || l.Window() >= 4*float64(l.Size) && l.Window() >= float64(len(spec.Rails)<<18)
		if l.Kind != steergen.Bursts && several && l.Window() >= 2*holds {
			bulk = append(bulk, l)
		}
	}
	return bulk
}

// tcpOutcomes returns, for each phase, what plain TCP delivers if each bulk load has a connection on every working rail, and the latency
// of calls on a connection of their own. The rate of a direction without bulk is 0.
func tcpOutcomes(spec steergen.Site, window time.Duration) (phases [3]outcome) {
	if spec.Back == nil { // no queue drops packets, so the rates settle at once
		window = min(window, max(10*time.Millisecond, 25*spec.RoundTrip()))
	}
	known := make(map[[2]steergen.Rail]outcome)
	for i := range spec.Rails {
		got, ok := known[spec.Directions(i)]
		if !ok {
			got = tcpOnRail(spec, i, window)
			known[spec.Directions(i)] = got
		}
		for phase := range phases {
			if phase != 1 || i != spec.Cut {
				sum := &phases[phase]
				sum.Rates[0] += got.Rates[0]
				sum.Rates[1] += got.Rates[1]
				sum.P99 = max(sum.P99, got.P99)
			}
		}
	}
	return phases
}

// tcpOnRail measures one rail for the window, after as long again.
func tcpOnRail(spec steergen.Site, rail int, window time.Duration) (o outcome) {
	w, _ := siteNetwork(spec)
	p, bulk := w.planes[rail], bulkLoads(spec)
	receivers := make([]*socket, len(bulk))
	for i, l := range bulk {
		from, to := p.connect()
		if l.Back {
			from, to = to, from
		}
		from.write(1 << 50)
		receivers[i] = to
	}
	var latencies []time.Duration
	if spec.Poll > 0 {
		pollOnTCP(p, spec.Poll, func(took time.Duration) { latencies = append(latencies, took) })
	}
	w.runFor(window)
	latencies = nil
	for i, l := range bulk {
		o.Rates[direction(l)] -= float64(receivers[i].received) / window.Seconds()
	}
	w.runFor(window)
	for i, l := range bulk {
		o.Rates[direction(l)] += float64(receivers[i].received) / window.Seconds()
	}
	for way, r := range spec.Directions(rail) { // a repaired loss releases data that has arrived before the measurement
		o.Rates[way] = min(o.Rates[way], r.Rate)
	}
	o.P99 = p99(latencies)
	return o
}

// pollOnTCP makes small calls on a new connection, one at a time.
func pollOnTCP(p *plane, every time.Duration, answered func(took time.Duration)) {
	const size = 100
	caller, server := p.connect()
	clock := caller.clock
	var began time.Duration
	call := func() {
		began = clock.now
		caller.write(size)
	}
	server.readable = func() { server.write(size) }
	caller.readable = func() {
		answered(clock.now - began)
		clock.after(max(began+every-clock.now, 2*wakeup), call)
	}
	call()
}
