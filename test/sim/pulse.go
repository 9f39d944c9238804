package main

// beat looks at the generation's health, and goes on doing so.
func (c *carrier) beat() {
	if c.dead || c.Gen.Fenced() {
		return
	}
	e := c.e
	v := c.Vitals(e.now(), nil)
	c.checks++
	a := c.Health.Assess(e.now(), v)
	c.health.look(e.now(), v, a)
	switch changed := c.Obey(e.now(), a); {
	case changed && c.Suspect:
		e.w.Count.Suspects++
		e.note("rail %d generation %d is suspect: %v", c.r.id, c.Gen.ID, a.Cause)
	case changed:
		e.note("rail %d generation %d is trusted again", c.r.id, c.Gen.ID)
	}
	e.pump()
	if c.dead {
		return
	}
	if c.Suspect {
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
				c.Health.Urge()
				c.beat()
			})
		}
	}
}
