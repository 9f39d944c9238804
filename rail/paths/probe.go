package paths

import (
	"cmp"
	"slices"
	"time"
)

// Result is the outcome of a probe.
type Result uint8

// The outcomes of a probe.
const (
	untried Result = iota
	// Reached means that the peer answered.
	Reached
	// Refused means that the host answered, but nothing listens.
	Refused
	Failed
	// Blocked means that the peer answered the setup of an RDMA connection, but no RDMA packet passed.
	Blocked
)

const (
	// Probes leave in bursts of probeBurst every probeGap, with at most maxProbes in flight.
	probeBurst = 8
	probeGap   = 25 * time.Millisecond
	maxProbes  = 64
	// A path is probed again after a quarter of the time that its result has held, within these bounds. In an outage it is minRetry.
	minRetry = 400 * time.Millisecond
	maxRetry = 30 * time.Second
	// unpinAfter is how long an outage lasts before ends that can be pinned are also tried unpinned.
	unpinAfter = 700 * time.Millisecond
)

// pacer limits the rate and the number of probes.
type pacer struct {
	inFlight int
	next     time.Duration
}

func (rec *record) note(now time.Duration, result Result) {
	if rec.result != result {
		rec.result, rec.since = result, now
	}
	rec.probed = now
}

// Probed records the result of a probe.
func (m *Manager) Probed(now time.Duration, p Path, result Result) {
	m.probes.inFlight--
	rec := m.records[p]
	if rec == nil {
		return
	}
	if !rec.stale {
		if result == Reached && rec.result != Reached { // a rail on this path is about to reconnect
			rec.graceEnd = now + dialGrace/2
		}
		rec.note(now, result)
	}
	rec.probing, rec.stale = false, false
}

// probe picks the probes to send now, those that have waited longest first.
func (r *round) probe() {
	var helps func(*candidate) bool
	switch {
	case r.outage && !r.before(r.outageSince+lossGrace):
		helps = r.helpsInOutage
	case len(r.Start) > 0 || r.outage && (r.everUp || len(r.setups) == 0):
		return
	case r.outage: // the first RDMA rail may be on a dead pair, so the ports that have none do not wait for its proof
		improves := r.improvement()
		helps = func(c *candidate) bool { return c.rdma() && improves(c) }
	default:
		helps = r.improvement()
	}
	due := filter(r.all, func(c *candidate) bool {
		if c.held() {
			return r.due(r.record(c.Path), maxHeldRetry)
		}
		return c.routed() && !c.ends[0].Away && !c.forbidden() && !c.drained() && !r.testedElsewhere(c) &&
			(c.rail == nil || c.rail.State != Abandoned) && helps(c) && r.due(r.record(c.Path), maxRetry)
	})
	if len(due) == 0 || r.probes.inFlight >= maxProbes || r.before(r.probes.next) {
		return
	}
	slices.SortStableFunc(due, func(a, b *candidate) int { return cmp.Compare(r.records[a.Path].probed, r.records[b.Path].probed) })
	for _, c := range due[:min(len(due), probeBurst, maxProbes-r.probes.inFlight)] {
		r.records[c.Path].probing = true
		r.Probe = append(r.Probe, c.Path)
	}
	r.probes = pacer{r.probes.inFlight + len(r.Probe), r.now + probeGap}
	r.before(r.probes.next)
}

func (r *round) due(rec *record, longest time.Duration) bool {
	switch {
	case rec.probing:
		return false
	case rec.result == untried:
		return true
	case r.outage:
		return !r.before(rec.probed + minRetry)
	}
	since := cmp.Or(rec.heldSince, rec.since) // probes that pass are no news while the rails after them fail
	return !r.before(rec.probed + min(max((rec.probed-since)/4, minRetry), longest))
}

// helpsInOutage is true of nearly every path. What the peer last said about its carriers and addresses may be out of date by now.
func (r *round) helpsInOutage(c *candidate) bool {
	if !c.unpinned() || c.rail != nil {
		return true
	}
	pinned := r.records[Path{Pair: c.Pair, PinLocal: true}]
	return (pinned == nil || pinned.result != Refused) && !r.before(r.outageSince+unpinAfter)
}

// improvement returns a test for paths that would be better than what works now.
func (r *round) improvement() func(*candidate) bool {
	// served are the addresses that send on their own NIC, or do as well as they can.
	served, cost := make(slots), make(map[Pair]int)
	abandoned := filter(r.all, func(c *candidate) bool { return c.rail != nil && c.rail.State == Abandoned })
	for _, c := range slices.Concat(r.working.all, abandoned) {
		cost[c.Pair] = c.cost()
		for _, e := range c.ends {
			if !c.lastResort && (!e.stray || c.rdma() || c.preferred || e.route.Pinnable) {
				served[e.slot]++
			}
		}
	}
	paired := slotsOf(r.working.all[:r.working.paired])
	short := r.working.paired+len(abandoned) < r.preferred.paired
	full := len(filter(r.all, func(c *candidate) bool { return c.rail != nil })) >= MaxRails
	near := slotsOf(filter(r.all, func(c *candidate) bool { return c.near }))
	// A preferred path that works may have been given up for a larger matching. Another pair of the stand-ins' ends can restore it.
	displaced := slices.ContainsFunc(r.preferred.all[:r.preferred.paired], func(c *candidate) bool {
		return c.rail == nil && r.usable(c) && !slices.Contains(r.working.all, c)
	})
	ideal := slotsOf(filter(r.working.all, func(c *candidate) bool { return c.preferred }))
	lacking := slices.ContainsFunc(r.preferred.all, func(c *candidate) bool { return !r.usable(c) })
	needy := func(e end) bool { return served[e.slot] == 0 || short && paired[e.slot] == 0 }
	return func(c *candidate) bool {
		have, twin := cost[c.Pair]
		apart := !c.near && near.load(c) > 0 // subnets suggest separate fabrics, whatever IP can route
		switch {
		case full || c.rail != nil || c.away() || c.down() || c.unroutable():
			return false
		case c.lastResort:
			return lacking && c.ends[1].Unlisted && !c.ends[0].stray && !c.ends[0].spare
		case c.rdma():
			preferred := slices.ContainsFunc(r.setups[c.Pair], func(other *candidate) bool { return other.preferred })
			helps := displaced && ideal.load(c) == 0 || slices.ContainsFunc(c.ends[:], needy)
			return !twin && (preferred || helps && (!apart || r.mayCrossSubnets(c))) && r.setupIsDue(c)
		case c.preferred:
			return true
		case c.ends[0].stray:
			return false
		case twin:
			return c.cost() < have
		case c.ends[0].Kind != "tcp" && apart:
			return false
		case displaced && c.cost() == 0 && ideal.load(c) == 0:
			return true
		}
		return slices.ContainsFunc(c.ends[:], func(e end) bool { return !e.stray && needy(e) })
	}
}
