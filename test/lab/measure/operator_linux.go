package main

import (
	"time"

	"github.com/vishvananda/netlink"

	"railyard/test/lab"
)

// idleRate is the most that heartbeats and probes may take, in Mbit/s.
const idleRate = 1

// detourLimit is how long data may follow a changed route, as docs/internals/networks.md states it.
const detourLimit = 200 * time.Millisecond

func operatorSuite() func(*report) {
	return func(r *report) {
		r.run("drain/a", func() { drain(r, lab.A) })
		r.run("drain/b", func() { drain(r, lab.B) })
		r.run("flows/a", func() { flows(r, lab.A) })
		r.run("flows/b", func() { flows(r, lab.B) })
		r.run("standby/a", func() { standby(r, lab.A, lab.LinkDown) })
		r.run("standby/b", func() { standby(r, lab.B, lab.BlackHole) })
		r.run("unnamed/a", func() { unnamed(r, lab.A) })
		r.run("unnamed/b", func() { unnamed(r, lab.B) })
	}
}

func (r *report) dataRate() int64 {
	if r.untimed {
		return 30e6
	}
	return 500e6
}

// drain compares maintenance under load with the same load's steady states, on two NICs and on one.
func drain(r *report, side lab.Side) {
	r.note("host %s: drain, unplug, replug and undrain, under load in both directions", side)
	s := newPair(2, r.dataRate())
	defer s.close()
	for _, side := range sides {
		s.start(side, "rail0:7400", "rail1:7400")
	}
	s.connect(0, 2)
	s.startLoad(sides...)
	time.Sleep(r.period() / 2)
	s.stall()
	time.Sleep(r.period())
	own := s.stall()
	began := time.Now()
	call(s.on[side], drainCommand, "rail0")
	took := time.Since(began).Round(time.Millisecond)
	rate := s.rate(0, r.period()/2)
	r.expect(rate < idleRate, "the drain took %s; then the NIC carries %.2f Mbit/s", took, rate)
	stall := s.stall()
	time.Sleep(r.period())
	own = max(own, s.stall())
	must(s.Cut(0, lab.Cut{Kind: lab.LinkDown, Where: side}))
	s.await("the carrier event", func() bool { return stateOf(s.on[side]).Events["DeviceLink"] > 0 })
	time.Sleep(r.period())
	must(s.Heal(0))
	call(s.on[side], undrainCommand, "rail0")
	back := s.await("data on the NIC", func() bool { return s.rate(0, r.period()/8) > float64(r.dataRate())/4e6 })
	s.awaitRails(2)
	end := s.state()
	stall = max(stall, s.stall())
	r.timed(stall <= own+20*time.Millisecond, "longest stall %s; the run's own %s (limit: 20ms more)", stall, own)
	r.timed(end.failovers() == 0, "%d failover events; data is back after %s", end.failovers(), back)
}

// period is how long a steady state is observed.
func (r *report) period() time.Duration {
	if r.untimed {
		return time.Second
	}
	return 2 * time.Second
}

// standby makes first contact on a NIC that only one host calls standby.
func standby(r *report, side lab.Side, cut lab.Kind) {
	r.note("host %s has a standby NIC; both data NICs fail (%s)", side, cut)
	s := newPair(3, r.dataRate())
	defer s.close()
	s.start(side, "rail0:7400,role=standby", "rail1:7400", "rail2:7400")
	s.start(side.Other(), "rail0:7400", "rail1:7400", "rail2:7400")
	s.connect(0, 3)
	s.startLoad(sides...)
	two := s.rate(0, r.period())
	must(s.Cut(1, lab.Cut{Kind: cut}))
	one := s.rate(0, r.period())
	r.timed(max(one, two) < idleRate, "it carries %.2f Mbit/s beside two data NICs, %.2f beside one", two, one)
	s.stall()
	must(s.Cut(2, lab.Cut{Kind: cut}))
	s.awaitProgress()
	rate, stall := s.rate(0, r.period()), s.stall()
	r.timed(stall < time.Second, "it takes over after a stall of %s (limit: 1s), and carries %.0f Mbit/s", stall, rate)
	must(s.Heal(1))
	must(s.Heal(2))
	back := s.await("the hand-back", func() bool { return s.rate(0, r.period()/4) < idleRate })
	s.awaitProgress()
	r.note("it is idle again %s after the repair", back)
}

// unnamed gives both hosts a default route over a NIC that one of them does not name.
func unnamed(r *report, side lab.Side) {
	r.note("host %s does not name its management NIC", side)
	s := newPair(3, r.dataRate())
	defer s.close()
	for _, side := range sides {
		try(s.Do(side, func() error { return netlink.RouteAdd(&netlink.Route{Gw: s.Address(side.Other(), 0).AsSlice()}) }))
	}
	s.start(side, "rail1:7400", "rail2:7400")
	s.start(side.Other(), "rail0:7400", "rail1:7400", "rail2:7400")
	s.connect(int(side), 2)
	s.startLoad(sides...)
	time.Sleep(r.period())
	r.expect(s.carried(0) < operatorTraffic.PutSize, "it has carried %d bytes", s.carried(0))
	r.timed(s.state().failovers() == 0, "%d failover events", s.state().failovers())
	for _, nic := range []int{1, 2} {
		for _, side := range sides {
			must(s.Cut(nic, lab.Cut{Kind: lab.LinkDown, Where: side}))
		}
	}
	time.Sleep(detourLimit)
	detour := s.carried(0)
	rate := s.rate(0, 2*r.period())
	r.timed(rate < idleRate, "with both data NICs down, %d bytes follow the default route within %s; then it carries %.2f Mbit/s",
		detour, detourLimit, rate)
	s.await("an idle management NIC", func() bool { return s.rate(0, r.period()/2) < idleRate })
	must(s.Heal(2))
	s.awaitProgress()
}
