package main

import (
	"slices"
	"time"

	"railyard/endpoint/session"
	"railyard/endpoint/session/sched"
)

// steering is what an operator has asked of one end of a rail, and what the checker has seen of it.
type steering struct {
	use     session.Use
	cleared bool // it has been idle since it was last allowed to take data
	gen     *session.Generation
	proveBy uint64 // Lane.BytesOut at which a returning generation has sent its probes

	handedOver bool // see faultHandover
}

// changeRole gives one end of a rail another role. The two ends need not agree.
func (w *World) changeRole() {
	ends := w.ends()
	if len(ends) == 0 || !w.fault(FaultRole) {
		return
	}
	e := ends[w.number(0, len(ends)-1)]
	r := e.rails[w.number(0, len(e.rails)-1)]
	use := session.Use(max(w.number(-1, int(session.Unused)), 0))
	e.node.soon("role", func() {
		if r.setUse(use); use == session.Unused { // all lanes may be unused, but not for ever
			e.node.after(w.between(time.Millisecond, 300*time.Millisecond), "undrain", func() { r.setUse(session.Active) })
		}
	})
}

// faultHandover sometimes keeps a transport inside a write of n bytes that was short, and returns for how long. Meanwhile its mailbox
// waits, another rail leaves service and returns, and then its own becomes a standby. That happens once at an end, because any later
// change of roles would offer all operations again, and so hide one that has been left without a rail.
func (c *carrier) faultHandover(n int) time.Duration {
	e, w := c.e, c.e.w
	started := slices.ContainsFunc(e.rails, func(r *railEnd) bool { return r.steering.handedOver })
	if w.opt.Handover == 0 || w.calm || started || n >= c.Out.Size() || !w.chance(w.opt.Handover) || !w.fault(FaultRole) {
		return 0
	}
	c.r.steering.handedOver = true
	other, step := e.rails[w.number(0, len(e.rails)-1)], w.between(100*time.Microsecond, 2*time.Millisecond)
	e.node.after(step, "role", func() { other.setUse(session.Standby) })
	e.node.after(2*step, "role", func() { other.setUse(session.Active) })
	e.node.after(3*step, "role", func() { c.r.setUse(session.Standby) })
	stall := 3*step + w.between(time.Microsecond, 50*time.Millisecond)
	c.mailAt = max(c.mailAt, w.now+stall)
	return stall
}

func (r *railEnd) setUse(use session.Use) {
	if e := r.e; !e.ended {
		e.note("rail %d gets role %d", r.id, use)
		r.steering.use = use
		e.s.Lane(r.id).SetUse(e.now(), use)
		e.pump()
	}
}

// steeringCheck verifies that a rail which must not take data stays empty once it has become idle.
func (e *End) steeringCheck() {
	for _, r := range e.rails {
		st := &r.steering
		if !r.usable() {
			st.cleared = false
			continue
		}
		g := r.carrier.Gen
		if st.gen != g {
			if st.gen != nil {
				st.proveBy = g.Lane().BytesOut + 2*sched.ProbeSize
			}
			st.gen, st.cleared = g, false
		}
		r.carrier.probationCheck()
		switch {
		case !r.barred():
			st.cleared = false
		case !st.cleared:
			st.cleared = g.Lane().Idle()
		case g.BytesInFlight() > 0:
			e.w.violate("%s sends data on rail %d, which has role %d or has not proven itself", e, r.id, st.use)
		}
	}
}

// probationEnded takes the session's announcement, which must come once, and not early.
func (c *carrier) probationEnded() {
	if c.announced || c.Gen.Usable() && c.Gen.Lane().OnProbation(c.e.now()) {
		c.e.w.violate("%s announces the end of rail %d's probation twice, or too early", c.e, c.r.id)
	}
	c.announced = true
}

// probationCheck requires that a probation which is over has been announced, unless a Tick or an effect is still pending.
func (c *carrier) probationCheck() {
	e := c.e
	if c.Gen.Lane().OnProbation(e.now()) {
		c.onProbation = true
		return
	}
	due := e.s.Deadline()
	if c.onProbation && !c.announced && len(e.fx) == 0 && (due == 0 || due > e.now()) {
		e.w.violate("%s has ended rail %d's probation without announcing it", e, c.r.id)
	}
}

func (r *railEnd) usable() bool { return r.carrier != nil && r.carrier.Gen.Usable() }

// barred reports whether the rail is unused, or must leave all data to a sound one.
func (r *railEnd) barred() bool {
	e, st := r.e, &r.steering
	unproven := st.gen.Lane().BytesOut < st.proveBy
	return st.use == session.Unused || slices.ContainsFunc(e.rails, func(o *railEnd) bool {
		preferred := o.steering.use < st.use || o.steering.use == st.use && unproven
		if o == r || !preferred || !o.usable() || o.carrier.Gen.Lane().OnProbation(e.now()) {
			return false
		}
		if o.carrier.Gen.Lane().Quality().Degraded && st.use < session.Draining && !unproven { // a standby may stand in for it
			return false
		}
		due := e.s.Deadline() // a late Tick may not have ended that probation yet
		return due == 0 || due > e.now()
	})
}

// moves presses on order: busy targets on slow, unequal lanes that change speed and role.
func (o *Options) moves() {
	o.lanes(3)
	o.turns()
	o.MinRate, o.MaxRate, o.Session.Window = 2e6, 8e6, 16<<20
	o.Load.Messages, o.Load.Large, o.Load.Puts, o.Load.Gets, o.Load.Flushes = 100, 0, 2, 1, 2
	o.Load.Targets, o.Load.Consume = 2, 10*time.Microsecond
	o.puts(10 << 10)
	o.often(4*time.Millisecond, 40)
	o.Faults.Role, o.Faults.Slow = 15*time.Millisecond, 100*time.Millisecond
}

// handovers presses on progress: large operations go out in short writes, during which lanes change roles.
func (o *Options) handovers() {
	o.lanes(3)
	o.turns()
	o.MinBuffer, o.MaxBuffer = 8<<10, 16<<10
	o.Session.MinChunk, o.Session.MaxChunk, o.Session.LaneBulk = 8<<10, 32<<10, 256<<10
	o.Load.Puts, o.Load.Gets, o.Load.Messages, o.Load.Large, o.Load.Cancel = 10, 3, 0, 1, 0
	o.puts(40 << 10)
	o.Length, o.Faults, o.Handover = 100*time.Millisecond, Faults{}, 0.1
}
