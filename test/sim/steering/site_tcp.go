package steering

import (
	"slices"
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

// opposingLoads returns the steady loads in a direction without bulk. Their queues delay the Acks of the bulk, on TCP too.
func opposingLoads(spec steergen.Site, bulk []steergen.Load) (opposing []steergen.Load) {
	for _, l := range spec.Loads {
		if l.Kind != steergen.Bursts && len(bulk) > 0 && !flowsLike(bulk, l) {
			opposing = append(opposing, l)
		}
	}
	return opposing
}

// flowsLike reports whether one of the loads has the direction of l.
func flowsLike(loads []steergen.Load, l steergen.Load) bool {
	return slices.ContainsFunc(loads, func(other steergen.Load) bool { return other.Back == l.Back })
}

// tcpOutcomes returns, for each phase, what plain TCP delivers if each bulk or opposing load has a connection on every working rail,
// and the latency of calls on a connection of their own. The rate of a direction without bulk is 0.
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
	loads := slices.Concat(bulk, opposingLoads(spec, bulk))
	receivers := make([]*socket, len(loads))
	for i, l := range loads {
		from, to := p.connect()
		if l.Back {
			from, to = to, from
		}
		from.sharers = fromSameHost(loads, l)
		loadOnTCP(from, to, l, tcpWindow(spec, rail, l))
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

// fromSameHost counts the loads that flow between the same hosts as l, in its direction. They get one socket buffer together, which is
// the limit of a rail (docs/reference/limits.md, "Long paths").
func fromSameHost(loads []steergen.Load, l steergen.Load) (n int) {
	for _, other := range loads {
		if origin(other) == origin(l) {
			n++
		}
	}
	return n
}

// tcpWindow returns a rail's part of the load's window, or 0 if that outlasts any queue.
func tcpWindow(spec steergen.Site, rail int, l steergen.Load) int {
	opposed := slices.ContainsFunc(spec.Loads, func(other steergen.Load) bool { return other.Back != l.Back })
	if !opposed || l.Window() >= 2*spec.Rate()*(spec.RoundTrip()+2*nicQueue).Seconds() || spec.Back != nil {
		return 0
	}
	return max(int(l.Window()*min(spec.Rails[rail].Rate/spec.Rate(), 1)), mss)
}

// loadOnTCP sends without end. Like the load itself, it keeps at most window bytes unanswered, unless that is 0.
func loadOnTCP(from, to *socket, l steergen.Load, window int) {
	if window == 0 {
		from.write(1 << 50)
		return
	}
	const answer = 64
	piece := int64(min(l.Size, window/4))
	to.readable = func() {
		if due := to.received/piece*answer - to.written; due > 0 {
			to.write(due)
		}
	}
	from.readable = func() { from.write(from.received/answer*piece + int64(window) - from.written) }
	from.readable()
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
