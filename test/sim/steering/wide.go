package steering

import (
	"time"

	"railyard/test/internal/steergen"
)

// The least share of the ideal that one open transfer must get on NICs of one speed: up to eight of them, and more.
const (
	fewNICsFloor  = 0.85
	manyNICsFloor = 0.8
)

// wideTransfers is how many transfers, one after the other, a measurement covers at least.
const wideTransfers = 20

// idealRate returns the bytes per second of a site's only load, if each transfer took as long as its bytes need on all NICs together,
// plus a round trip and the wakeups of the goroutines on its way.
func idealRate(s steergen.Site) float64 {
	l, trip := s.Loads[0], s.RoundTrip()+3*wakeup
	if l.Kind == steergen.Calls { // the actor's
		trip += wakeup
	}
	if l.Window() > float64(l.Size) { // a transfer's last packet also has the start of the next one
		trip += seconds(float64(s.Rails[0].Packet*len(s.Rails)) / s.Rate())
	}
	return min(s.Rate(), l.Window()/(float64(l.Size)/s.Rate()+trip.Seconds()))
}

// playWide measures a site of steergen.NewWideSite.
func playWide(s steergen.Site, verbose bool) []outcome {
	window := seconds(wideTransfers * float64(s.Loads[0].Size) / idealRate(s))
	return playSite(s, max(window, 20*time.Millisecond), verbose)
}

// judgeWide runs such a site, and compares it with the ideal.
func judgeWide(s steergen.Site, verbose bool) verdict {
	v := newVerdict(playWide(s, verbose)[0])
	rate := v.Rates[direction(s.Loads[0])]
	share := rate / idealRate(s)
	v.note("%.2f Gbit/s", rate/steergen.Gbit)
	v.rate(ideal, share)
	if floor := wideFloor(s); floor > 0 {
		v.bound("floors", share >= floor)
	}
	return v
}

// wideFloor returns the least share of the ideal that a site must get, or 0 if only the rule for a run of seeds applies.
func wideFloor(s steergen.Site) float64 {
	switch l := s.Loads[0]; {
	case s.Name != "equal" || l.Depth > 1:
		return 0
	case len(s.Rails) <= 8:
		return fewNICsFloor
	case l.Kind == steergen.Streams || l.Kind == steergen.Flood: // their windows hold little more than these paths do
		return 0
	}
	return manyNICsFloor
}
