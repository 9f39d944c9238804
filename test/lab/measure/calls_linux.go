package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"railyard/internal/support/figure"
	"railyard/test/internal/earlier"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// maxCallStall is the limit for a lone caller's slowest request at a silent cut of a short path.
const maxCallStall = 25 * ms

// callSetting is a network, and the calls that a client on host A makes over it.
type callSetting struct {
	network               lab.Options
	callers, putters      int
	tls                   bool
	connections, spinners int
	// kind and size replace the small calls, if they are set.
	kind requestKind
	size int
}

// callCheck measures this build and, if there is one, another in turns.
type callCheck struct {
	*report
	cuts int
	// programs are those of the nodes. The first is empty, which stands for this one.
	programs []string
}

func callsSuite() func(*report) {
	cuts := flag.Int("cuts", 20, "cuts in each check; the median counts")
	against := flag.String("against", "", againstUsage)
	return func(r *report) {
		requireUsage(*cuts > 0, "-cuts must be positive")
		withPrograms(r, *against, func(programs []string) { callCheck{report: r, cuts: *cuts, programs: programs}.runAll() })
	}
}

const againstUsage = "also measure the library at this commit, or this build of the program"

// withPrograms calls run with the programs of the nodes: "" for this one, and then the one that against names, if any.
func withPrograms(r *report, against string, run func(programs []string)) {
	if against == "" {
		run([]string{""})
		return
	}
	if _, err := os.Stat(against); err == nil {
		run([]string{"", against})
		return
	}
	scratch := must(os.MkdirTemp("", "railyard-release"))
	defer os.RemoveAll(scratch)
	program, err := earlier.Build(against, "test/lab/measure", scratch)
	if err != nil {
		r.checks++
		r.expect(false, "building %s: %v", against, err)
		return
	}
	run([]string{"", program})
}

func (c callCheck) runAll() {
	hole := lab.Cut{Kind: lab.BlackHole}
	for _, rails := range []int{2, 4} {
		lone := callSetting{network: lab.Options{Rails: rails}, callers: 1}
		c.atCuts(fmt.Sprint("both-ways/", rails), lone, hole, maxCallStall)
		c.atCuts(fmt.Sprint("requests/", rails), lone, lab.Cut{Kind: lab.OneWay, Where: lab.A}, maxCallStall)
		c.atCuts(fmt.Sprint("replies/", rails), lone, lab.Cut{Kind: lab.OneWay, Where: lab.B}, maxCallStall)
	}
	c.atCuts("64-callers", callSetting{callers: 64}, hole, patience)
	c.atCuts("bulk", callSetting{network: lab.Options{Rates: []int64{200e6}}, callers: 1, putters: 4}, hole, patience)
	c.atCuts("put-4KiB", callSetting{kind: putRequest, size: 4 << 10}, hole, maxCallStall)
	put := callSetting{kind: putRequest, size: 256 << 10}
	c.atCuts("put-256KiB", put, hole, maxCallStall)
	c.atCuts("put-4MiB", callSetting{kind: putRequest, size: 4 << 20}, hole, maxCallStall)
	c.atCuts("get-256KiB", callSetting{kind: getRequest, size: 256 << 10}, hole, maxCallStall)
	c.atCuts("message-1MiB", callSetting{size: 1 << 20}, hole, maxCallStall)
	c.atCuts("stream", callSetting{kind: streamRequest, size: streamBlock}, hole, maxCallStall)
	c.atCuts("requests/put", put, lab.Cut{Kind: lab.OneWay, Where: lab.A}, maxCallStall)
	c.atCuts("replies/put", put, lab.Cut{Kind: lab.OneWay, Where: lab.B}, maxCallStall)
	for _, load := range []callSetting{{}, put} {
		secure, siblings, long := load, load, load
		secure.tls, siblings.connections, long.network.Delay = true, 8, 20*ms
		name := string(cmp.Or(load.kind, "call"))
		c.atCuts("tls/"+name, secure, hole, maxCallStall)
		c.atCuts("connections/"+name, siblings, hole, maxCallStall)
		c.atCuts("long/"+name, long, hole, patience)
	}
	c.run("loss", c.atLoss)
}

func (c callCheck) atCuts(name string, setting callSetting, cut lab.Cut, limit time.Duration) {
	c.run(name, func() {
		calls := make([][]time.Duration, len(c.programs))
		puts := make([][]time.Duration, len(c.programs))
		for range c.cuts {
			for i, program := range c.programs {
				f := setting.acrossCut(program, cut)
				calls[i] = append(calls[i], slices.Max(f.Requests))
				puts[i] = append(puts[i], f.SlowestPut)
			}
		}
		slowest := figure.Figure{Name: "slowest request, ms", Value: lab.Median(calls[0]).Seconds() * 1e3, Limit: limit.Seconds() * 1e3}
		c.expect(c.meets(slowest), "slowest request %s", quantiles(calls, 0.5))
		if setting.putters > 0 {
			c.timed(lab.Median(puts[0]) <= lab.Median(puts[len(puts)-1])*11/10, "slowest put %s", quantiles(puts, 0.5))
		}
	})
}

func (c callCheck) atLoss() {
	calls := together(len(c.programs), func(i int) []time.Duration {
		s := newSite(lab.Options{})
		defer s.close()
		client := callSetting{callers: 1}.start(s, c.programs[i])
		for nic := range s.Rails() {
			must(s.Cut(nic, lab.Cut{Kind: lab.Loss, Percent: 2}))
		}
		time.Sleep(time.Duration(c.cuts) * time.Second)
		return figuresOf(client)[0].Requests
	})
	c.note("p99 %s", quantiles(calls, 0.99))
}

// quantiles describes a quantile and the maximum of each build's times.
func quantiles(builds [][]time.Duration, q float64) (text string) {
	for i, times := range builds {
		if i > 0 {
			text += "; the other build "
		}
		slices.Sort(times)
		text += fmt.Sprintf("%v (at most %v)", times[int(q*float64(len(times)))].Round(ms/10), slices.Max(times).Round(ms))
	}
	return text
}

// start starts both nodes, and returns the client once its load has settled.
func (c callSetting) start(s *site, program string) (client *nodeproc.Process) {
	var identity *identity
	if c.tls {
		identity = newIdentity()
	}
	for _, side := range []lab.Side{lab.B, lab.A} {
		config := fanIn{connections: max(c.connections, 1)}.config(s, side, port)
		config.TLS = identity
		config.Traffic = &trafficRole{Callers: c.callers, Kind: c.kind, RequestSize: cmp.Or(c.size, 200), Pause: 2 * ms,
			Putters: c.putters, PutSize: 256 << 10, Spinners: c.spinners}
		client = s.nodes.start(config, nodeproc.Options{Within: s.Within(side), Program: program})
	}
	call(client, connectCommand, serverAddress(0, port))
	s.await("the rails", func() bool { return stateOf(client).railsUp() >= s.Rails()*max(c.connections, 1) })
	loadAll(processes{client}, false, 400*ms+50*c.network.Delay)
	return client
}

// acrossCut cuts the rail in use between two new nodes, and returns the client's figures until it has been retired.
func (c callSetting) acrossCut(program string, cut lab.Cut) figures {
	s := newSite(c.network)
	defer s.close()
	client := c.start(s, program)
	receiver := lab.B
	if cut.Kind == lab.OneWay && cut.Where == lab.B && c.kind != putRequest || c.kind == getRequest {
		receiver = lab.A
	}
	aWhile := 50*ms + 10*c.network.Delay
	nic := s.busiest(receiver, aWhile)
	retired := stateOf(client).Events["RailRetired"]
	figuresOf(client)
	must(s.Cut(nic, cut))
	s.await("the failover", func() bool { return stateOf(client).Events["RailRetired"] > retired })
	time.Sleep(2 * aWhile)
	call(client, askCommand, nodeproc.None{}) // it waits behind any request that is still stalled
	return figuresOf(client)[0]
}

// busiest returns the NIC on which a host receives the most within the given time.
func (s *site) busiest(side lab.Side, within time.Duration) int {
	bytes := make([]uint64, s.Rails())
	for nic := range bytes {
		bytes[nic] = must(s.Received(side, nic))
	}
	time.Sleep(within)
	for nic := range bytes {
		bytes[nic] = must(s.Received(side, nic)) - bytes[nic]
	}
	return slices.Index(bytes, slices.Max(bytes))
}
