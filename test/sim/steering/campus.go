package steering

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"railyard/test/internal/steergen"
	"railyard/test/sim/internal/driver"
	"railyard/wire"
)

// The bounds of a campus.
const (
	// maxResent is the part of an exchange's bytes that may be sent twice.
	maxResent = 0.02
	// trialTime is how much longer than alone a background copy to a neighbor may take beside a backup, since a trial may pause it.
	trialTime = time.Second
)

// campus is a site whose hosts all have NICs of their own, and any number of peers.
type campus struct {
	*site
	spec   steergen.Campus
	source *rand.ChaCha8
	nodes  []driver.Node
	ports  [][]*plane // by host and NIC; forward leaves the host
	line   *plane     // forward leaves the first site
	// towards has the end of a session at the first of two hosts.
	towards map[[2]int]*host
}

func newCampus(spec steergen.Campus) *campus {
	w, source := newNetwork(steergen.Scenario{Seed: spec.Seed})
	c := &campus{site: &site{world: w}, spec: spec, source: source, nodes: make([]driver.Node, len(spec.Hosts)),
		ports: make([][]*plane, len(spec.Hosts)), towards: make(map[[2]int]*host)}
	duplex := func(d steergen.Duplex) *plane {
		p := newPlane(&w.clock, rand.New(source), d.Out)
		p.back.Rail = &d.In
		return p
	}
	for i, nic := range spec.Hosts {
		for range spec.NICs {
			c.ports[i] = append(c.ports[i], duplex(nic))
		}
	}
	c.line = duplex(spec.Line)
	w.planes = c.ports[0]
	return c
}

// route returns the links between the same NIC of two hosts.
func (c *campus) route(from, to, nic int) []*link {
	out, in := &c.ports[from][nic].forward, &c.ports[to][nic].back
	switch far := c.spec.Far; {
	case from < far && to >= far:
		return []*link{out, &c.line.forward, in}
	case from >= far && to < far:
		return []*link{out, &c.line.back, in}
	}
	return []*link{out, in}
}

// connect opens a session between two hosts, unless they have one.
func (c *campus) connect(a, b int) {
	if c.towards[[2]int{a, b}] != nil {
		return
	}
	x, y := c.newHost(true, c.source), c.newHost(false, c.source)
	c.nodes[a].Add(x.Session)
	c.nodes[b].Add(y.Session)
	x.peer, y.peer, x.knowsSpeeds, y.knowsSpeeds = y, x, c.spec.KnownSpeeds, c.spec.KnownSpeeds
	c.hosts, c.towards[[2]int{a, b}], c.towards[[2]int{b, a}] = append(c.hosts, x, y), x, y
	for nic := range c.spec.NICs {
		p := &plane{routes: [2][]*link{c.route(a, b, nic), c.route(b, a, nic)}}
		for _, l := range p.routes[0] {
			p.Delay += l.Delay
		}
		dial([2]*end{x.end, y.end}, wire.RailID(nic), p)
	}
}

// timeOf returns how long transfers take that begin together.
func (c *campus) timeOf(transfers ...func(done func())) (took time.Duration) {
	began, open := c.now, len(transfers)
	for _, transfer := range transfers {
		transfer(func() { open, took = open-1, c.now-began })
	}
	for open > 0 {
		if c.runFor(10 * time.Millisecond); c.now > began+time.Hour {
			panic("a transfer never ends")
		}
	}
	return took
}

// playExchange measures the first transfers of all sessions.
func (c *campus) playExchange() []outcome {
	var transfers []func(func())
	for from := range c.spec.Hosts {
		for to := range c.spec.Hosts {
			if name := c.spec.Name; from != to && (name != steergen.FanOut || from == 0) && (name != steergen.Gather || to == 0) {
				c.connect(from, to)
				transfers = append(transfers, c.towards[[2]int{from, to}].transfer(steergen.Load{Kind: c.spec.Kind, Size: c.spec.Size}))
			}
		}
	}
	c.runFor(time.Second)
	bytes := float64(len(transfers) * c.spec.Size)
	o := outcome{Rates: [2]float64{bytes / c.timeOf(transfers...).Seconds()}}
	for _, h := range c.hosts {
		o.Resent += float64(h.Stats().CopiedBytes) / bytes
		o.Lost += h.lost
	}
	o.Lost /= 2
	o.Dropped = slices.ContainsFunc(c.links, func(l *link) bool { return l.dropped > 0 })
	return []outcome{o}
}

// playBackup returns the rates of the slowest copy to the neighbor, and of the reader. With alone, there are only the copies.
func (c *campus) playBackup(alone bool) []outcome {
	const copies, pause = 10, 3 * time.Second
	sender := func(peer int) *host {
		if c.connect(0, peer); c.spec.Inward {
			return c.towards[[2]int{peer, 0}]
		}
		return c.towards[[2]int{0, peer}]
	}
	neighbor, far := sender(1), sender(2)
	c.runFor(time.Second)
	began, read := c.now, 0
	if !alone {
		const block = 64 << 10
		far.repeat(far.transfer(steergen.Load{Kind: c.spec.Kind, Size: 1 << 20, Background: true}))
		get := far.transfer(steergen.Load{Kind: steergen.Gets, Size: block})
		far.repeat(func(done func()) {
			read += block
			get(done)
		})
	}
	var took []time.Duration
	for range copies {
		c.runFor(pause)
		took = append(took, c.timeOf(neighbor.transfer(steergen.Load{Kind: c.spec.Kind, Size: c.spec.Size, Background: true})))
	}
	return []outcome{
		{Rates: [2]float64{float64(c.spec.Size) / slices.Max(took).Seconds()}},
		{Rates: [2]float64{float64(read) / (c.now - began).Seconds()}},
	}
}

// playCampus measures a campus of steergen.NewCampus.
func playCampus(spec steergen.Campus) []outcome {
	if spec.Name == steergen.Backup {
		return newCampus(spec).playBackup(false)
	}
	return newCampus(spec).playExchange()
}

// judgeCampus runs such a campus, and checks its bounds.
func judgeCampus(spec steergen.Campus) (verdicts []verdict) {
	for _, o := range playCampus(spec) {
		v := newVerdict(o)
		v.note("%s, %s", spec.Name, megabits(o.Rates[0]))
		verdicts = append(verdicts, v)
	}
	v := &verdicts[0]
	if spec.Name == steergen.Backup {
		alone := newCampus(spec).playBackup(true)[0].Rates[0]
		v.note("%s alone", megabits(alone))
		v.bound("copies", seconds(float64(spec.Size)/v.Rates[0]-float64(spec.Size)/alone) <= trialTime)
		return verdicts
	}
	v.note("%.1f %% sent twice, %d connections lost", 100*v.Resent, v.Lost)
	if !v.Dropped { // a connection that waits for TCP's timeout is really stalled
		v.bound("resends", v.Resent < maxResent)
		v.bound("connections", v.Lost == 0)
	}
	return verdicts
}

func megabits(rate float64) string { return fmt.Sprintf("%.1f Mbit/s", rate*8/1e6) }
