package paths

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// State is the state of a rail.
type State uint8

// The states of a rail.
const (
	// Dialing is a new rail whose first attempt has not ended.
	Dialing State = iota
	Up
	// Suspect is connected, but silent.
	Suspect
	// Down has no connection, and redials by itself.
	Down
	// Abandoned was stopped by the supervision policy, or is out of service. It is neither replaced nor removed.
	Abandoned
)

// Rail is a rail that exists.
type Rail struct {
	Path
	State State
	// Held means that an RDMA rail does not redial until its path has been probed.
	Held bool
}

// ErrNICGone is the reason to end the rails in Plan.Gone. Users know it as endpoint.ErrDeviceGone.
var ErrNICGone = errors.New("the NIC was unavailable")

// Plan is what to do now.
type Plan struct {
	// Start are paths that need a rail. Stop are rails that others have replaced, and Gone those whose address no longer exists.
	Start, Stop, Gone []Path
	// Probe are paths to try, each to be answered by one call of [Manager.Probed].
	Probe    []Path
	Unpaired []Unpaired
	// Next is when to plan again if nothing happens before, or 0.
	Next time.Duration
}

const (
	// lossGrace is how long a lost rail may take to reconnect before other paths are tried; dialGrace is the same for a new one.
	lossGrace = 200 * time.Millisecond
	dialGrace = time.Second
)

// Manager keeps what dials have shown about the paths to one peer. The zero value is ready to use.
type Manager struct {
	// ProbesRDMA says that a probe of RDMA ports tests a queue pair. Otherwise only a rail can show whether they connect.
	ProbesRDMA bool

	records map[Path]*record
	// outage is set while no rail is up.
	outage      bool
	outageSince time.Duration
	everUp      bool
	probes      pacer
}

// record is the history of one path.
type record struct {
	// up is the state of its rail in the last plan. A rail that is not up counts as working until graceEnd.
	up, everUp bool
	graceEnd   time.Duration
	// result is that of the last probe, which ended at probed. It has been the same since since.
	result        Result
	probed, since time.Duration
	// probing is set while a probe is in flight, and stale if its result is to be ignored.
	probing, stale bool
	// heldSince is when a rail on the path was first held, or 0 if one has worked since.
	heldSince time.Duration
}

// round is one call of Plan.
type round struct {
	*Manager
	Plan
	now                time.Duration
	all                []*candidate
	setups             setups
	preferred, working choice
}

// Plan returns what to do, given the topology and the rails that exist.
func (m *Manager) Plan(now time.Duration, t *Topology, rails []Rail) Plan {
	r := &round{Manager: m, now: now, all: t.candidates(rails)}
	r.Unpaired = t.unpaired(r.all)
	r.all = filter(r.all, (*candidate).forData)
	for i := range rails {
		if !slices.ContainsFunc(r.all, func(c *candidate) bool { return c.Path == rails[i].Path }) {
			r.Gone = append(r.Gone, rails[i].Path)
		}
	}
	r.observe()
	r.setups = setupsOf(r.all)
	r.preferred = choose(r.all)
	usable := r.chooseSetups(filter(r.all, r.usable))
	for _, c := range r.preferred.all {
		c.preferred = true
	}
	slices.SortStableFunc(usable, func(a, b *candidate) int { return cmp.Or(compareClass(a, b), first(a.rail != nil, b.rail != nil)) })
	r.working = choose(usable)
	r.reconcile(slices.Concat(r.working.all, r.waiting()), len(rails)-len(r.Gone))
	r.probe()
	return r.Plan
}

// observe notes the rails that came up or were lost, and forgets paths that no longer exist.
func (r *round) observe() {
	records := make(map[Path]*record)
	outage, lost := true, false
	for _, c := range r.all {
		rec := r.records[c.Path]
		if rec == nil && c.rail == nil {
			continue
		}
		if rec == nil {
			rec = &record{graceEnd: r.now + dialGrace}
		}
		if rec.up && !c.up() {
			rec.graceEnd, lost = r.now+lossGrace, true
		}
		rec.up, outage, records[c.Path] = c.up(), outage && !c.up(), rec
		rec.everUp = rec.everUp || rec.up
		if c.held() {
			rec.heldSince = cmp.Or(rec.heldSince, r.now)
		} else if c.up() {
			rec.heldSince = 0
		}
	}
	r.records, r.everUp = records, r.everUp || !outage
	if lost || outage != r.outage {
		r.Forget()
	}
	if outage != r.outage {
		r.outage, r.outageSince = outage, r.now
		if !r.everUp { // the first handshake is just ending
			r.outageSince += dialGrace / 2
		}
		for _, c := range r.all {
			if rec := records[c.Path]; rec != nil && !outage {
				rec.stale = rec.probing // paths that were good enough in the outage may not be now
			}
		}
	}
}

// Forget discards all probe results. Call it when a carrier, an address or a route has changed.
func (m *Manager) Forget() {
	for _, rec := range m.records {
		rec.result = untried
	}
}

func (m *Manager) record(p Path) *record {
	if m.records[p] == nil {
		m.records[p] = &record{}
	}
	return m.records[p]
}

// before reports whether a deadline is still ahead, and if so asks for a plan at that time.
func (r *round) before(deadline time.Duration) bool {
	if r.now < deadline && (r.Next == 0 || deadline < r.Next) {
		r.Next = deadline
	}
	return r.now < deadline
}

// usable reports whether a path works, as far as is known.
func (r *round) usable(c *candidate) bool {
	rec := r.records[c.Path]
	switch {
	case rec == nil:
		return false
	case c.held():
		return c.up()
	case c.rail != nil:
		// A first attempt ends by its own timeouts. One that is merely slow, as on a starved host, must not set off probes of all other
		// pairs, which would slow it further.
		dialing := c.rail.State == Dialing && !r.outage
		return c.up() || c.rail.State != Abandoned && c.routed() && (dialing || r.before(rec.graceEnd))
	case rec.result != Reached || c.away():
		return false
	}
	// When a whole network comes back, the existing rails get a head start.
	return !r.outage || !r.before(rec.since+lossGrace/2)
}

// waiting returns the paths that are not known to work and get a rail all the same, because an address depends on them. Such a rail
// shows the fault to the user, and notices the repair. A pair that is not intended to connect is no fault, unless it has worked or
// nothing else does.
func (r *round) waiting() (list []*candidate) {
	working := filter(r.working.all, func(c *candidate) bool { return !c.lastResort })
	covered, paired := slotsOf(working), slotsOf(r.working.all[:r.working.paired])
	for _, c := range slices.Concat(
		filter(r.preferred.all, func(c *candidate) bool { return c.rail != nil }),
		filter(r.all, func(c *candidate) bool { return c.rail != nil && !c.preferred && !c.lastResort && !r.usable(c) }),
		filter(r.preferred.all, func(c *candidate) bool { return c.rail == nil && !c.away() }),
	) {
		if slices.Contains(r.working.all, c) {
			continue
		}
		twin := slices.ContainsFunc(working, func(w *candidate) bool { return w.Pair == c.Pair })
		alone := paired.load(c) == 0
		expected := c.intended(alone, r.all) || c.rail != nil && r.records[c.Path].everUp || len(working)+len(list) == 0
		if !twin && (covered.lacks(c) || alone) && expected || c.preferred && !c.routed() {
			list = append(list, c)
			covered.add(c)
			paired.add(c)
		}
	}
	return list
}

// reconcile starts the wanted rails and stops the others.
func (r *round) reconcile(wanted []*candidate, rails int) {
	settled := !r.outage && !slices.ContainsFunc(r.working.all, func(c *candidate) bool { return !c.up() })
	for _, c := range r.all {
		if c.rail == nil || c.rail.State == Dialing || c.rail.State == Abandoned || slices.Contains(wanted, c) {
			continue
		}
		if c.away() && c.up() { // it is about to fail by itself, or the address is still in use
			continue
		}
		if settled || c.rail.State == Down && rails > MaxRails/2 {
			r.Stop = append(r.Stop, c.Path)
			rec := r.record(c.Path)
			rec.up = false
			rec.note(r.now, Failed)
		}
	}
	for _, c := range wanted {
		if c.rail != nil || rails+len(r.Start)-len(r.Stop) >= MaxRails {
			continue
		}
		r.Start = append(r.Start, c.Path)
		c.rail = &Rail{Path: c.Path}
		rec := r.record(c.Path)
		if rec.graceEnd = r.now + dialGrace; r.outage && r.everUp && rec.result != Reached {
			rec.graceEnd = r.now + lossGrace
		}
		if c.routed() {
			r.before(r.now + probeGap)
		}
	}
}
