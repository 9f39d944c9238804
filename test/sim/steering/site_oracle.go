package main

import (
	"fmt"
	"slices"
	"time"

	"railyard/test/internal/steergen"
)

const (
	// runCost is the CPU time, in seconds, at which the length of a site's run aims.
	runCost = 0.1
	// recovery is the time that a session gets after a cut or a repair, besides ten round trips. The loads rest meanwhile.
	recovery = 1500 * time.Millisecond
)

// outcome is what was measured in one phase of a run.
type outcome struct {
	// Rates are in bytes per second at a site, for the data from each host. On a slow network the first is in operations per second.
	Rates [2]float64
	// P99 is the latency of the small calls at a site, or of the load on a slow network. It is 0 if there were too few.
	P99 time.Duration
}

// siteWindow returns for how long each phase at a site is measured. Its loads run for as long again before that.
func siteWindow(s steergen.Site) time.Duration {
	trip := s.RoundTrip() + 4*wakeup
	cost, least := 1e-2, max(10*time.Millisecond, 20*trip) // cost is in seconds per virtual second
	for _, l := range s.Loads {
		rate := min(s.Rate(), l.Window()/trip.Seconds())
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

// siteBursts is about how many bursts are measured in a phase.
const siteBursts = 8

// playSite measures a site. If it has a cut, that adds a phase after the cut and one after the repair.
func playSite(spec steergen.Site, window time.Duration, verbose bool) (phases []outcome) {
	s := newSite(spec, window/siteBursts)
	run := func() {
		for range 8 {
			if s.runFor(window / 8); verbose {
				fmt.Println(s)
			}
		}
	}
	for rest := spec.Idle; ; rest = recovery + 10*spec.RoundTrip() {
		s.runFor(rest)
		s.resume()
		run()
		s.resetCounters()
		run()
		if phases = append(phases, s.outcome(window)); spec.Cut < 0 || len(phases) == 3 {
			return phases
		}
		if s.resting = true; spec.Cut < len(s.planes) {
			s.planes[spec.Cut].Loss = 1 - s.planes[spec.Cut].Loss
		}
	}
}

func (s *site) resetCounters() {
	for _, h := range s.hosts {
		h.received, h.landed, h.burstBytes, h.inBursts = 0, 0, 0, 0
	}
	s.latencies = nil
}

func (s *site) outcome(window time.Duration) (o outcome) {
	capacity := 0.0
	for _, p := range s.planes {
		capacity += p.Rate * (1 - p.Loss)
	}
	for i, h := range s.hosts {
		to := h.peer
		// Messages that arrived before the measurement, but out of order, could lift the rate above the capacity.
		if o.Rates[i] = min(float64(to.received+to.landed)/window.Seconds(), capacity); to.inBursts > 0 {
			o.Rates[i] = float64(to.burstBytes) / to.inBursts.Seconds()
		}
	}
	if slices.Sort(s.latencies); len(s.latencies) >= 5 {
		o.P99 = s.latencies[len(s.latencies)*99/100]
	}
	return o
}

// siteSums returns, for each phase and direction, what plain TCP delivers on all working rails. It is 0 unless the loads in that direction
// are bulk: they keep twice as much in flight as the rails hold, and several operations.
func siteSums(spec steergen.Site, window time.Duration) [3][2]float64 {
	var sums [3][2]float64
	var deep [2]bool
	holds := spec.Rate() * (spec.RoundTrip() + 4*wakeup).Seconds()
	for _, l := range spec.Loads {
		several := l.Kind == steergen.Flood || l.Window() >= 4*float64(l.Size) && l.Window() >= float64(len(spec.Rails)<<18)
		deep[direction(l)] = deep[direction(l)] || l.Kind != steergen.Bursts && several && l.Window() >= 2*holds
	}
	known := make(map[steergen.Rail]float64)
	for i, r := range spec.Rails {
		for way := range deep {
			if !deep[way] {
				continue
			}
			if _, ok := known[r]; !ok {
				short := min(window, max(10*time.Millisecond, 50*r.Delay))
				known[r] = plainTCP(steergen.Scenario{Senders: 1, Rails: []steergen.Rail{r}}, short, short)
			}
			for phase := range sums {
				if phase != 1 || i != spec.Cut {
					sums[phase][way] += known[r]
				}
			}
		}
	}
	return sums
}
