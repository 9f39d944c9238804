package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

var operatorTraffic = trafficRole{Putters: 8, PutSize: 128 << 10, RequestSize: 1, Period: 2 * ms}

// pair is a site with one traffic node on each host. A opens the session, and B runs as an ordinary user.
type pair struct {
	*site
	on [2]*nodeproc.Process // by side
}

func newPair(rails int, rates ...int64) *pair {
	return &pair{site: newSite(lab.Options{Rails: rails, Rates: rates})}
}

func (s *pair) start(side lab.Side, rails ...string) {
	config := nodeConfig{Rails: rails, OutageLimit: 2 * patience, SmallRegistry: true, Traffic: &operatorTraffic}
	if testing.Testing() { // on a starved machine a false suspicion would make a drain fail
		config.Suspicion = patience
	}
	s.on[side] = s.nodes.start(config, nodeproc.Options{Within: s.Within(side), Unprivileged: side == lab.B})
}

// connect makes first contact at one of B's NICs, and waits for so many rails.
func (s *pair) connect(nic, rails int) {
	call(s.on[lab.A], connectCommand, serverAddress(nic, port))
	s.awaitRails(rails)
}

func (s *pair) startLoad(senders ...lab.Side) {
	for _, side := range senders {
		call(s.on[side], loadCommand, false)
	}
}

func (s *pair) state() state { return stateOf(s.nodes...) }

// stall returns the longest stall of either node since the previous call.
func (s *pair) stall() time.Duration {
	both := figuresOf(s.nodes...)
	return max(both[0].Stall, both[1].Stall).Round(100 * time.Microsecond)
}

func (s *pair) awaitRails(n int) {
	s.await("the rails", func() bool { return s.state().railsUp() == 2*n })
}

// awaitProgress waits until both nodes have completed puts that began after the call.
func (s *pair) awaitProgress() {
	for _, p := range s.on {
		before := stateOf(p).Bytes
		s.await("progress", func() bool { return stateOf(p).Bytes > before+2*operatorTraffic.Putters*operatorTraffic.PutSize })
	}
}

// carried returns the bytes that have crossed a cable in both directions, by the kernels' counters.
func (s *pair) carried(nic int) int {
	return int(must(s.Received(lab.A, nic)) + must(s.Received(lab.B, nic)))
}

// megabits returns the rate at which a count of bytes grows.
func megabits(d time.Duration, count func() int) float64 {
	before, began := count(), time.Now()
	time.Sleep(d)
	return float64(count()-before) * 8 / 1e6 / time.Since(began).Seconds()
}

func (s *pair) rate(nic int, d time.Duration) float64 {
	return megabits(d, func() int { return s.carried(nic) })
}

// run returns the output of a program on a host.
func (s *pair) run(side lab.Side, input string, args ...string) string {
	var out strings.Builder
	command := lab.Command{Path: must(exec.LookPath(args[0])), Args: args[1:],
		Stdin: strings.NewReader(input), Stdout: &out, Stderr: os.Stderr}
	try(must(s.Start(side, command)).Wait())
	return out.String()
}
