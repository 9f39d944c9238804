package steering

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"railyard/test/internal/steergen"
)

// The floors of a host with many peers.
const (
	// readerFloor is the part of its rate alone that a reader keeps beside a rebuild, and rebuildFloor the part of its own that the rebuild
	// keeps then.
	readerFloor, rebuildFloor = 0.7, 0.03
	// idleFloor is the part of the NICs that a rebuild gets beside light traffic.
	idleFloor = 0.95
	// clientsFloor is the share of the ideal that many clients get together.
	clientsFloor = 0.7
	// slowLinksFloor is the part of TCP's payload on slow, full links that is theirs.
	slowLinksFloor = 0.85
	// loneFloor is the part of its rate with the slow NIC last that a lone client gets.
	loneFloor = 0.95
)

// playCrowd measures a site of steergen.NewCrowdSite.
func playCrowd(spec steergen.Site, verbose bool) outcome {
	s := newSite(spec, 0)
	s.runFor(spec.Idle)
	before, window := 2*time.Second, 2*time.Second
	switch {
	case spec.Name == steergen.SlowClients:
		before, window = 10*time.Second, 5*time.Second
	case spec.Name == steergen.Clients:
		before = s.warmUp()
		window = before
	case !slices.ContainsFunc(spec.Loads, inBackground):
		before, window = before/8, window/8
	}
	s.resume()
	s.runFor(before)
	s.resetCounters()
	s.runFor(window)
	if verbose {
		fmt.Println(s)
	}
	return s.outcome(window)
}

func inBackground(l steergen.Load) bool { return l.Background }

// warmUp runs loads that would be too costly to keep up in short spurts, between which the sessions can probe their rails. It returns the
// length of one.
func (s *site) warmUp() time.Duration {
	const spurt = 4 * time.Millisecond
	for range 5 {
		s.resume()
		s.runFor(spurt)
		s.resting = true
		s.runFor(60 * time.Millisecond)
	}
	return spurt
}

// rateOf returns the bytes per second of those of the site's loads that match.
func rateOf(o outcome, spec steergen.Site, matches func(steergen.Load) bool) (sum float64) {
	for _, l := range spec.Loads {
		if matches(l) {
			sum += o.From[origin(l)]
		}
	}
	return sum
}

// judgeCrowd runs such a site, and checks its floors.
func judgeCrowd(s steergen.Site, verbose bool) verdict {
	v := newVerdict(playCrowd(s, verbose))
	v.note("%s, %d peers", s.Name, s.Peers())
	floor := func(name string, got, least float64) {
		v.note("%s %.2f", name, got)
		v.bound(name, got >= least)
	}
	first, other := func(l steergen.Load) bool { return l.Peer == 0 }, s
	switch s.Name {
	case steergen.Reader:
		other.Loads = s.Loads[:1]
		floor("the reader keeps", rateOf(v.outcome, s, first)/rateOf(playCrowd(other, false), other, first), readerFloor)
		floor("the rebuild goes on", rateOf(v.outcome, s, inBackground)/s.Rate(), rebuildFloor)
	case steergen.Light:
		floor("the rebuild fills", rateOf(v.outcome, s, inBackground)/payloadRate(s), idleFloor)
	case steergen.Clients:
		floor("the clients get", v.Rates[0]/idealOfClients(s), clientsFloor)
	case steergen.SlowClients:
		floor("slow links carry", v.Rates[0]/payloadRate(s), slowLinksFloor)
	default:
		floor("a lone client keeps", v.Rates[0]/playCrowd(fastestFirst(s), false).Rates[0], loneFloor)
	}
	return v
}

// fastestFirst returns the site with its NICs in the order that suits a release which prefers the first.
func fastestFirst(s steergen.Site) steergen.Site {
	s.Rails = slices.SortedStableFunc(slices.Values(s.Rails), func(a, b steergen.Rail) int { return cmp.Compare(b.Rate, a.Rate) })
	return s
}

// payloadRate returns what TCP carries on the site's equal rails.
func payloadRate(s steergen.Site) float64 {
	packet := float64(max(s.Rails[0].Packet, mss))
	return s.Rate() * packet / (packet + headers)
}

// idealOfClients returns the bytes per second if each transfer had a NIC to itself, as far as the NICs together carry that.
func idealOfClients(s steergen.Site) (sum float64) {
	for _, l := range s.Loads {
		trip := s.RoundTrip() + 3*wakeup // of the caller, and of both writers
		if l.Kind == steergen.Replies {
			trip += wakeup
		}
		if l.Pause == 0 {
			sum += float64(l.Size) / (float64(l.Size)/s.Rails[0].Rate + trip.Seconds())
		}
	}
	return min(sum, s.Rate())
}
