package steering

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"railyard/test/internal/steergen"
)

// The references, besides a release.
const (
	onTCP      = "plain TCP"
	fewerRails = "fewer rails"
	ideal      = "the ideal"
)

// verdict is the judgment of one phase of a seed.
type verdict struct {
	outcome
	// ratios has its rates as parts of those of each reference.
	ratios map[string][]float64
	// bounds has an entry for each kind of bound that applies, which is true if all bounds of that kind are met.
	bounds map[string]bool
	// callsMayTake is the p99 that plain TCP's justifies, or 0.
	callsMayTake time.Duration
	notes        []string
	// missed names the references against which it is below usualFloor, and the bounds that it exceeds.
	missed []string
}

func newVerdict(o outcome) verdict {
	v := verdict{outcome: o, ratios: make(map[string][]float64), bounds: make(map[string]bool)}
	if o.Starved {
		v.missed = append(v.missed, "starved calls")
	}
	return v
}

func (v *verdict) note(format string, args ...any) {
	v.notes = append(v.notes, fmt.Sprintf(format, args...))
}

func (v *verdict) rate(reference string, ratio float64) {
	v.ratios[reference] = append(v.ratios[reference], ratio)
	v.note("%.2f of %s", ratio, reference)
	if ratio < usualFloor || math.IsNaN(ratio) {
		v.missed = append(v.missed, reference)
	}
}

func (v *verdict) bound(name string, met bool) {
	others, checked := v.bounds[name]
	v.bounds[name] = met && (others || !checked)
	if !met {
		v.missed = append(v.missed, name)
	}
}

// compare judges the total rate against another run's, so that one load may gain what another loses.
func (v *verdict) compare(name string, other outcome) {
	v.rate(name, (v.Rates[0]+v.Rates[1])/(other.Rates[0]+other.Rates[1]))
	v.compareCalls(name, other)
}

// compareFewerRails judges each direction against the same loads without the slowest rail.
func (v *verdict) compareFewerRails(other outcome) {
	ratio := math.Inf(1)
	for way, rate := range other.Rates {
		if rate > 0 {
			ratio = min(ratio, v.Rates[way]/rate)
		}
	}
	v.rate(fewerRails, ratio)
	v.compareCalls(fewerRails, other)
}

// compareCalls judges the latency of the calls against another run. They may always take as long as v.callsMayTake.
func (v *verdict) compareCalls(name string, other outcome) {
	if v.P99 == 0 || other.P99 == 0 { // no call was due
		return
	}
	v.note("(p99 %v there)", other.P99.Round(time.Microsecond))
	v.bound("latency", v.P99 <= max(2*other.P99+5*time.Millisecond, v.callsMayTake))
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
		v.rate(onTCP, v.Rates[way]/sum)
		least := math.Inf(1)
		for host := range senders[way] {
			least = min(least, v.From[host]/sum*float64(len(senders[way])))
		}
		if len(senders[way]) > 1 {
			v.note("least share %.2f", least)
			v.bound("shares", least >= steergen.ShareFloor)
		}
	}
}

// compareCallsOnTCP judges the calls beside bulk both ways, by docs/reference/limits.md: they may take three times as long as
// on a connection of their own, since they wait for the retransmissions of the bulk. On a single rail they also wait behind a
// flood's whole backlog.
func (v *verdict) compareCallsOnTCP(tcp outcome, s steergen.Site) {
	if tcp.Rates[0] == 0 || tcp.Rates[1] == 0 || tcp.P99 == 0 {
		return
	}
	floods := slices.ContainsFunc(s.Loads, func(l steergen.Load) bool { return l.Kind == steergen.Flood && l.Peer == 0 })
	v.callsMayTake = 3*tcp.P99 + 5*time.Millisecond
	v.note("(p99 %v on TCP)", tcp.P99.Round(time.Microsecond))
	v.bound("latency", v.P99 <= v.callsMayTake || floods && len(s.Rails) == 1)
}

func (v *verdict) String() string {
	notes := strings.Join(v.notes, ", ")
	if len(v.missed) > 0 {
		return fmt.Sprintf("MISS %s; missed: %s", notes, strings.Join(v.missed, ", "))
	}
	return "ok   " + notes
}

// judgeSite runs a site, and compares it with plain TCP and with itself without its slowest rail.
func judgeSite(s steergen.Site, window time.Duration, verbose bool) (verdicts []verdict) {
	tcp := tcpOutcomes(s, window)
	var without []outcome
	if less, ok := s.WithoutSlowest(); ok {
		without = playSite(less, window, false)
	}
	for phase, got := range playSite(s, window, verbose) {
		v := newVerdict(got)
		v.note("%.2f + %.2f Gbit/s, p99 %v",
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
		v := newVerdict(outcomeOf(p.got.Result))
		v.note("%.0f a second, p99 %v", p.got.PerSecond, p.got.P99.Round(time.Microsecond))
		v.compare(fewerRails, outcomeOf(p.best()))
		if p.sum > 0 {
			v.rate(onTCP, p.ofSum())
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

func outcomeOf(r steergen.Result) outcome { return outcome{Rates: [2]float64{r.PerSecond}, P99: r.P99} }
