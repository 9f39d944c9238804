package main

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"railyard/test/lab"
)

// alarmCase is a network on which Acks are often late, although no rail fails.
type alarmCase struct {
	name    string
	setting callSetting
	// loss is the percentage of packets that each of the first rails drops.
	loss []float64
	// disturb, if set, is called five times a second. Each build gets the same random numbers.
	disturb func(*site, *rand.Rand)
	// alone means that the CPU limits the rate, so that the builds must take turns.
	alone bool
}

// alarmTotals is what one build has done in all runs of a case.
type alarmTotals struct {
	bytes, lost int
	calls       []time.Duration
	wire        wireBytes
}

func alarmCases() []alarmCase {
	bulk := callSetting{network: lab.Options{Rates: []int64{200e6}}, callers: 1, putters: 8}
	unshaped, congested, long, computing := bulk, bulk, bulk, bulk
	unshaped.network = lab.Options{}
	congested.network = lab.Options{Delay: ms, Port: lab.Port{Rate: 100e6, Queue: 32 << 10}}
	long.network = lab.Options{Delay: 20 * ms}
	computing.spinners = 4
	return []alarmCase{
		{name: "healthy", setting: unshaped, alone: true},
		{name: "congested", setting: congested},
		{name: "changing", setting: bulk, disturb: changeRates(20e6, 50e6, 200e6)},
		{name: "changing-slow", setting: bulk, disturb: changeRates(2e6, 5e6, 10e6, 50e6)},
		{name: "one-lossy", setting: bulk, loss: []float64{2}},
		{name: "both-lossy", setting: bulk, loss: []float64{2, 2}},
		{name: "lossy-calls", setting: callSetting{}, loss: []float64{2, 2}},
		{name: "long-lossy", setting: long, loss: []float64{2, 2}},
		{name: "paused-rail", setting: bulk, disturb: pauseRail},
		{name: "paused-calls", setting: callSetting{}, disturb: pauseRail},
		{name: "paused-peer", setting: bulk, disturb: pausePeer},
		{name: "computing", setting: computing, alone: true},
	}
}

// pauseRail picks a rail at random, so that its chance to carry the traffic is the same however a build moves that.
func pauseRail(s *site, random *rand.Rand) {
	nic := random.IntN(s.Rails())
	must(s.Cut(nic, lab.Cut{Kind: lab.BlackHole}))
	time.Sleep(20 * ms)
	must(s.Heal(nic))
}

// changeRates gives each rail one of the rates, about once a second.
func changeRates(rates ...int64) func(*site, *rand.Rand) {
	return func(s *site, random *rand.Rand) {
		for nic := range s.Rails() {
			if random.IntN(5) == 0 {
				must(s.Cut(nic, lab.Cut{Kind: lab.Slow, Rate: rates[random.IntN(len(rates))]}))
			}
		}
	}
}

func pausePeer(s *site, _ *rand.Rand) {
	try(s.nodes[0].Pause())
	time.Sleep(40 * ms)
	try(s.nodes[0].Resume())
}

func alarmsSuite() func(*report) {
	length := flag.Duration("time", 5*time.Second, "the length of each run")
	runs := flag.Int("runs", 4, "runs of each build")
	against := flag.String("against", "", againstUsage)
	return func(r *report) {
		requireUsage(*runs > 0 && *length > 0, "-runs and -time must be positive")
		withPrograms(r, *against, func(programs []string) {
			for _, c := range alarmCases() {
				r.run(c.name, func() { c.judge(r, c.measure(programs, *runs, *length), time.Duration(*runs)**length) })
			}
		})
	}
}

// measure returns the totals of each program.
func (c alarmCase) measure(programs []string, runs int, length time.Duration) []alarmTotals {
	totals := make([]alarmTotals, len(programs))
	for range runs {
		seed := rand.Uint64()
		if c.alone {
			for i, program := range programs {
				c.run(program, seed, length, &totals[i])
			}
			continue
		}
		together(len(programs), func(i int) bool {
			c.run(programs[i], seed, length, &totals[i])
			return true
		})
	}
	return totals
}

func (c alarmCase) run(program string, seed uint64, length time.Duration, sum *alarmTotals) {
	s := newSite(c.setting.network)
	defer s.close()
	client := c.setting.start(s, program)
	for nic, percent := range c.loss {
		must(s.Cut(nic, lab.Cut{Kind: lab.Loss, Percent: percent}))
	}
	random := rand.New(rand.NewPCG(seed, 0))
	figuresOf(client)
	for round, began := 0, time.Now(); time.Since(began) < length; round++ {
		if c.disturb != nil {
			c.disturb(s, random)
		}
		time.Sleep(time.Until(began.Add(time.Duration(round+1) * 200 * ms)))
	}
	f, end := figuresOf(client)[0], stateOf(client)
	sum.bytes += f.Bytes
	sum.calls = append(sum.calls, f.Requests...)
	sum.lost += end.Events["RailRetired"]
	sum.wire.All += end.Wire.All
	sum.wire.Resent += end.Wire.Resent
}

// judge compares the first build with the last. Lost connections are rare events, so the noise of their difference is the root of their
// sum.
func (c alarmCase) judge(r *report, totals []alarmTotals, length time.Duration) {
	describe := func(t alarmTotals) string {
		return fmt.Sprintf("%.0f Mbit/s, %.0f calls/s with a median of %v, %.2f %% sent twice, %d connections lost",
			float64(t.bytes)*8/1e6/length.Seconds(), float64(len(t.calls))/length.Seconds(), lab.Median(t.calls).Round(ms/10),
			100*t.wire.Resent/t.wire.All, t.lost)
	}
	ours, other := totals[0], totals[len(totals)-1]
	keepsUp := ours.bytes >= other.bytes*9/10 && len(ours.calls) >= len(other.calls)*9/10
	met := keepsUp && float64(ours.lost-other.lost) <= 2*math.Sqrt(float64(ours.lost+other.lost))
	r.timed(met && (c.name != "healthy" || ours.wire.Resent < ours.wire.All/100), "%s", describe(ours))
	if len(totals) > 1 {
		r.note("%s with the other build", describe(other))
	}
}
