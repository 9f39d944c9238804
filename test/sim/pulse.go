package main

import (
	"railyard/endpoint/railset/vitals"
	"railyard/rail"
)

// beat looks at the generation's health, and goes on doing so.
func (c *carrier) beat() {
	if c.dead || c.gen.Fenced() {
		return
	}
	e := c.e
	v := vitals.Of(e.s, c.gen, nil, e.now())
	c.checks++
	a := c.pulse.Assess(e.now(), v)
	c.health.look(e.now(), v, a)
	if a.SendBeat {
		e.s.Beat(e.now(), c.gen)
	}
	switch {
	case a.Verdict == rail.Unhealthy && !c.suspect:
		c.suspect = true
		e.w.Count.Suspects++
		e.note("rail %d generation %d is suspect: %v", c.r.id, c.gen.ID, a.Cause)
		e.s.Suspect(e.now(), c.gen, a.Cause)
	case a.Verdict == rail.Healthy && c.suspect:
		c.suspect = false
		e.note("rail %d generation %d is trusted again", c.r.id, c.gen.ID)
		e.s.Trust(e.now(), c.gen)
	}
	e.pump()
	if c.dead {
		return
	}
	if c.suspect {
		c.r.look()
	}
	checks := c.checks
	e.node.after(a.Next-e.now(), "pulse", func() {
		if c.checks == checks {
			c.beat()
		}
	})
}

// probeRails has every rail send a heartbeat and check its health, as the endpoint does for an Overdue effect.
func (e *End) probeRails() {
	e.note("an answer is overdue")
	for _, r := range e.rails {
		if c := r.carrier; c != nil {
			e.node.soon("probe", func() {
				c.pulse.Urge()
				c.beat()
			})
		}
	}
}
