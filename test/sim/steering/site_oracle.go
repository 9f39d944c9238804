package steering

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"railyard/test/internal/steergen"
)

const (
	// runCost is the CPU time, in seconds, at which the length of a site's run aims.
	runCost = 0.1
	// startUp is the least time for which the loads run before their first measurement, so that the scheduler has sampled each rail.
	startUp = 100 * time.Millisecond
	// recovery is the time that a session gets after a cut or a repair, besides ten round trips. The loads rest meanwhile.
	recovery = 1500 * time.Millisecond
)

// outcome is what was measured in one phase of a run.
type outcome struct {
	// Rates are in bytes per second at a site, for the data from the hub and towards it. On a slow network the first is in operations
	// per second.
	Rates [2]float64
	// From has the parts of Rates, by the index of the host from which the data flows.
	From []float64
	// P99 is the latency of the small calls at a site, or of the load on a slow network. A call that is still open counts with its
	// age. It is 0 if no call was due.
	P99 time.Duration
	// Starved is set if one small call was open during the whole measurement.
	Starved bool
	// Resent is the part of the bytes that recalls have sent twice on a campus, and Lost the connections that have failed there.
	Resent float64
	Lost   int
	// Dropped is set if a queue has overflowed there.
	Dropped bool
}

// siteWindow returns for how long each phase at a site is measured. Its loads run at least as long before that.
func siteWindow(s steergen.Site) time.Duration {
	trip := s.RoundTrip() + 4*wakeup
	cost, least := 1e-2, max(10*time.Millisecond, 20*trip) // cost is in seconds per virtual second

	for i := range s.Back {
		least = max(least, convergence(s.Directions(i)))
	}
	for _, l := range s.Loads {
		rate := min(s.Rate()/float64(s.Peers()), l.Window()/trip.Seconds())
		switch size := float64(l.Size); l.Kind {
		case steergen.Bursts: // siteBursts sets their number
		case steergen.Flood, steergen.Calls:
			cost += rate * (0.4e-9 + 1.5e-6/size)
		default:
			cost += rate * (0.04e-9 + 2e-6/size)
		}
		least = max(least, seconds(3*float64(l.Size)/rate))
	}
	if s.Poll > 0 {
		cost += 1e-5 / max(s.Poll, trip).Seconds()
	}
	if s.Cut >= 0 {
		cost *= 3
	}
	return max(least, seconds(runCost/2/cost))
}

// steadyWindow is the window for a run of seeds. With queues in both directions it spans several of CUBIC's recoveries, because the rate
// during a single one can be half of the average.
func steadyWindow(s steergen.Site) time.Duration {
	const recoveries = 4
	window := siteWindow(s)
	for i := range s.Back {
		window = max(window, recoveries*convergence(s.Directions(i)))
	}
	return window
}

// convergence returns how long CUBIC needs to fill a rail beside a full queue in the other direction. That queue can end its slow start
// at any point, or with a timeout, so a shorter run would measure luck.
func convergence(ways [2]steergen.Rail) time.Duration {
	trip := 2*ways[0].Delay + max(ways[0].QueueTime(), ways[1].QueueTime())
	packets := ways[0].Rate * trip.Seconds() / float64(ways[0].Packet)
	return minRTO + min(seconds(math.Cbrt(packets/cubicC)), time.Duration(packets)*trip)
}

// siteBursts is about how many bursts are measured in a phase.
const siteBursts = 8

// playSite measures a site. If it has a cut, that adds a phase after the cut and one after the repair.
func playSite(spec steergen.Site, window time.Duration, verbose bool) (phases []outcome) {
	s := newSite(spec, window/siteBursts)
	run := func() {
		for range 8 {
			s.runFor(window / 8)
			if verbose {
				fmt.Println(s)
			}
		}
	}
	for rest := spec.Idle; ; rest = recovery + 10*spec.RoundTrip() {
		s.runFor(rest)
		s.resume()
		if len(phases) == 0 && window < startUp {
			s.runFor(startUp - window)
		}
		run()
		s.resetCounters()
		run()
		phases = append(phases, s.outcome(window))
		if spec.Cut < 0 || len(phases) == 3 {
			return phases
		}
		s.resting = true
		if spec.Cut < len(s.planes) {
			s.planes[spec.Cut].Loss = 1 - s.planes[spec.Cut].Loss
		}
	}
}

func (s *site) resetCounters() {
	for _, h := range s.hosts {
		h.received, h.landed, h.fetched, h.burstBytes, h.inBursts = 0, 0, 0, 0, 0
	}
	s.latencies = nil
}

func (s *site) outcome(window time.Duration) (o outcome) {
	var capacity [2]float64
	for _, p := range s.planes {
		capacity[0] += p.forward.Rate * (1 - p.Loss)
		capacity[1] += p.back.Rate * (1 - p.Loss)
	}
	for i, h := range s.hosts {
		to, way := h.peer, i%2
		rate := float64(to.received+cmp.Or(to.landed, to.fetched)) / window.Seconds()
		// Messages that arrived before the measurement, but out of order, could lift the rate above the capacity.
		o.Rates[way] = min(o.Rates[way]+rate, capacity[way])
		if to.inBursts > 0 {
			rate = float64(to.burstBytes) / to.inBursts.Seconds()
			o.Rates[way] = rate
		}
		o.From = append(o.From, rate)
	}
	latencies := slices.Clone(s.latencies)
	for _, h := range s.hosts {
		if h.calledAt > 0 {
			age := s.now - h.calledAt
			latencies = append(latencies, age)
			o.Starved = o.Starved || age >= window
		}
	}
	o.P99 = p99(latencies)
	return o
}

// p99 sorts the latencies, and returns their 99th percentile, or 0 if there are none.
func p99(latencies []time.Duration) time.Duration {
	if len(latencies) == 0 {
		return 0
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100]
}
