package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"railyard/rail"
	"railyard/snapshot"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// patience bounds each wait.
const patience = time.Minute

var sides = []lab.Side{lab.A, lab.B}

// site is a lab with a node on each host. A opens the session.
type site struct {
	*lab.Lab
	nodes [2]*nodeproc.Process
}

func newSite(rails int, rates ...int64) *site {
	return &site{Lab: must(lab.New(lab.Options{Rails: rails, Rates: rates}))}
}

func (s *site) close() {
	for _, p := range s.nodes {
		if p != nil {
			p.Kill()
		}
	}
	try(s.Close())
}

func (s *site) start(side lab.Side, rails ...string) {
	options := nodeproc.Options{Within: s.Within(side), Unprivileged: side == lab.B}
	s.nodes[side] = must(nodeproc.Start(context.Background(), rails, options))
}

// connect makes first contact at one of B's NICs, and waits for so many rails.
func (s *site) connect(nic, rails int) {
	call(s, lab.A, connectCommand, fmt.Sprintf("%s:7400", s.Address(lab.B, nic)))
	s.awaitRails(rails)
}

func call[In, Out any](s *site, side lab.Side, c nodeproc.Command[In, Out], argument In) Out {
	return must(c.Call(context.Background(), s.nodes[side], argument))
}

func (s *site) startLoad(senders ...lab.Side) {
	for _, side := range senders {
		call(s, side, loadCommand, nodeproc.None{})
	}
}

func (s *site) stateOf(side lab.Side) state { return call(s, side, stateCommand, false) }

// state returns the combined state of both nodes.
func (s *site) state() state { return combine(s.stateOf(lab.A), s.stateOf(lab.B)) }

// reset is like state, and then starts a new measurement of stalls.
func (s *site) reset() state {
	return combine(call(s, lab.A, stateCommand, true), call(s, lab.B, stateCommand, true))
}

func combine(a, b state) state {
	for kind, n := range b.Events {
		a.Events[kind] += n
	}
	return state{a.Bytes + b.Bytes, max(a.Stall, b.Stall).Round(100 * time.Microsecond), a.Events, append(a.Rails, b.Rails...)}
}

func (s state) failovers() int {
	return s.Events["RailSuspect"] + s.Events["RailDown"] + s.Events["RailRetired"] + s.Events["RailRejoined"] + s.Events["RailNeverUp"]
}

// await returns how long it took until the condition held.
func (s *site) await(what string, holds func() bool) time.Duration {
	began := time.Now()
	for ; !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > patience {
			panic(fmt.Sprintf("timed out waiting for %s: %+v", what, s.state()))
		}
	}
	return time.Since(began).Round(time.Millisecond)
}

func (s *site) awaitRails(n int) {
	s.await("the rails", func() bool {
		up := slices.DeleteFunc(s.state().Rails, func(r snapshot.Rail) bool { return r.State != rail.Up || r.OutOfService })
		return len(up) == 2*n
	})
}

// awaitProgress waits until both nodes have completed puts that began after the call.
func (s *site) awaitProgress() {
	for _, side := range sides {
		before := s.stateOf(side).Bytes
		s.await("progress", func() bool { return s.stateOf(side).Bytes > before+2*putsInFlight*putSize })
	}
}

// carried returns the bytes that have crossed a cable in both directions, by the kernels' counters.
func (s *site) carried(nic int) int {
	return int(must(s.Received(lab.A, nic)) + must(s.Received(lab.B, nic)))
}

// megabits returns the rate at which a count of bytes grows.
func megabits(d time.Duration, count func() int) float64 {
	before, began := count(), time.Now()
	time.Sleep(d)
	return float64(count()-before) * 8 / 1e6 / time.Since(began).Seconds()
}

func (s *site) rate(nic int, d time.Duration) float64 {
	return megabits(d, func() int { return s.carried(nic) })
}

// run returns the output of a program on a host.
func (s *site) run(side lab.Side, input string, args ...string) string {
	var out strings.Builder
	command := lab.Command{Path: must(exec.LookPath(args[0])), Args: args[1:],
		Stdin: strings.NewReader(input), Stdout: &out, Stderr: os.Stderr}
	try(must(s.Start(side, command)).Wait())
	return out.String()
}
