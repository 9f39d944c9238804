package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"railyard/test/internal/steergen"
)

// verdict is the judgment of one phase of a seed.
type verdict struct {
	outcome
	// ofSum has the parts of the sum of plain TCP that its bulk loads have reached.
	ofSum []float64
	// callsMayTake is the p99 that plain TCP's excuses, or 0.
	callsMayTake time.Duration
	notes        []string
	// missed names the references against which it is below a floor.
	missed []string
}

func (v *verdict) note(reference string, ok bool, format string, args ...any) {
	v.notes = append(v.notes, fmt.Sprintf(format, args...))
	if !ok {
		v.missed = append(v.missed, reference)
	}
}

// compare judges the total rate against an earlier release's, so that one load may gain what another loses.
func (v *verdict) compare(name string, other outcome) {
	ratio := (v.Rates[0] + v.Rates[1]) / (other.Rates[0] + other.Rates[1])
	v.note(name, ratio >= steergen.PeerFloor, "%.2f of %s", ratio, name)
	v.compareCalls(name, other)
}

// compareFewerRails judges each direction against the same loads without the slowest rail.
func (v *verdict) compareFewerRails(other outcome) {
	const name = "fewer rails"
	ratio := math.Inf(1)
	for way, rate := range other.Rates {
		if rate > 0 {
			ratio = min(ratio, v.Rates[way]/rate)
		}
	}
	v.note(name, ratio >= steergen.PeerFloor, "%.2f of %s", ratio, name)
	v.compareCalls(name, other)
}

// compareCalls judges the latency of the calls against another run. They may always take as long as v.callsMayTake.
func (v *verdict) compareCalls(name string, other outcome) {
	if other.P99 > 0 && v.P99 > max(2*other.P99+time.Millisecond, v.callsMayTake) {
		v.note("the p99 of "+name, v.P99 <= 2*other.P99+5*time.Millisecond, "(p99 %v there)", other.P99.Round(time.Microsecond))
	}
}

// compareTCP judges each direction that has bulk, and the share of each host that sends some, against plain TCP.
func (v *verdict) compareTCP(tcp outcome, bulk []steergen.Load) {
	var senders [2]map[int]bool
	for way := range senders {
		senders[way] = make(map[int]bool)
	}
	for _, l := range bulk {
		senders[direction(l)][origin(l)] = true
	}
	for way, sum := range tcp.Rates {
		if sum == 0 {
			continue
		}
		part, least := v.Rates[way]/sum, math.Inf(1)
		v.ofSum = append(v.ofSum, part)
		v.note("the sum", part >= steergen.SumFloor, "%.2f of the sum", part)
		for host := range senders[way] {
			least = min(least, v.From[host]/sum*float64(len(senders[way])))
		}
		if len(senders[way]) > 1 {
			v.note("an equal share", least >= steergen.ShareFloor, "least share %.2f", least)
		}
	}
}

// compareCallsOnTCP judges the calls beside bulk both ways, by docs/limits.md: they may take three times as long as on a connection of
// their own, since they wait for the retransmissions of the bulk. On a single rail they also wait behind a flood's whole backlog.
func (v *verdict) compareCallsOnTCP(tcp outcome, s steergen.Site) {
	if tcp.Rates[0] == 0 || tcp.Rates[1] == 0 || tcp.P99 == 0 {
		return
	}
	floods := slices.ContainsFunc(s.Loads, func(l steergen.Load) bool { return l.Kind == steergen.Flood && l.Peer == 0 })
	v.callsMayTake = 3*tcp.P99 + 5*time.Millisecond
	ok := v.P99 <= v.callsMayTake || floods && len(s.Rails) == 1
	v.note("the p99 of TCP", ok, "(p99 %v on TCP)", tcp.P99.Round(time.Microsecond))
}

func (v *verdict) String() string {
	word := "ok  "
	if len(v.missed) > 0 {
		word = "MISS"
	}
	return word + " " + strings.Join(v.notes, ", ")
}

// judgeSite runs a site, and compares it with plain TCP and with itself without its slowest rail.
func judgeSite(s steergen.Site, verbose bool) (verdicts []verdict) {
	window := siteWindow(s)
	tcp := tcpOutcomes(s, window)
	var without []outcome
	if less, ok := s.WithoutSlowest(); ok {
		without = playSite(less, window, false)
	}
	for phase, got := range playSite(s, window, verbose) {
		v := verdict{outcome: got}
		v.note("", true, "%.2f + %.2f Gbit/s, p99 %v",
			got.Rates[0]/steergen.Gbit, got.Rates[1]/steergen.Gbit, got.P99.Round(time.Microsecond))
		v.compareTCP(tcp[phase], bulkLoads(s))
		v.compareCallsOnTCP(tcp[phase], s)
		if without != nil {
			v.compareFewerRails(without[phase])
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

// judgeSlow runs a slow network, and compares it with plain TCP and with its best rail alone.
func judgeSlow(s steergen.Scenario, window time.Duration, verbose bool) (verdicts []verdict) {
	for _, p := range judge(s, window, verbose) {
		v := verdict{outcome: p.got.outcome()}
		v.note("the best rail", p.meets(), "%v", p)
		if p.sum > 0 {
			v.ofSum = []float64{p.ofSum()}
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

func (r result) outcome() outcome { return outcome{Rates: [2]float64{r.PerSecond}, P99: r.P99} }
