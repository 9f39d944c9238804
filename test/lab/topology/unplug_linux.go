package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"railyard/endpoint"
)

// This file holds check and drain to their word, by unplugging each physical NIC in turn.

const (
	// drainedBurst is sent each way after a drain, and must leave less than idleBytes on the NIC.
	drainedBurst, idleBytes = 96 << 10, 20 << 10
	// unpluggedFor is long enough for both ends to notice.
	unpluggedFor = 400 * time.Millisecond
	// shortestTimeout is that of a heartbeat. If the nodes have waited longer for a CPU, any rail may have failed.
	shortestTimeout = 120 * time.Millisecond
)

// forecast is what check says about the loss of one NIC.
type forecast int

const (
	undecided forecast = iota
	survives
	isCutOff
)

func (r *run) check(p *pair) (endpoint.PathReport, error) {
	node, peer := r.node(p, 0)
	report, err := ask(node, checkCommand, peer)
	r.trace.printf("check %v: %d paths, redundant=%t, here %+v, there %+v", p, report.IndependentPaths, report.Redundant,
		report.Local, report.Remote)
	for _, tried := range report.Pairs {
		if tried.Reachable {
			r.trace.printf("  %v to %v, full size: %t", tried.Local, tried.Remote, tried.FullSize)
		}
	}
	return report, err
}

// forecasts runs check for all pairs, and returns what it says about each of their NICs.
func (r *run) forecasts() (map[*pair]map[*nic]forecast, error) {
	reports, errs := make([]endpoint.PathReport, len(r.pairs)), make([]error, len(r.pairs))
	var group sync.WaitGroup
	for i, p := range r.pairs {
		group.Go(func() { reports[i], errs[i] = r.check(p) })
	}
	group.Wait()
	all := make(map[*pair]map[*nic]forecast)
	for i, p := range r.pairs {
		all[p] = make(map[*nic]forecast)
		report := reports[i]
		for end, h := range []endpoint.HostReport{report.Local, report.Remote} {
			for _, n := range p.ends[end].nic {
				if all[p][n] = survives; slices.Contains(h.Critical, n.name()) {
					all[p][n] = isCutOff
				}
			}
			if len(h.Unknown) > 0 {
				errs[i] = errors.Join(errs[i], fmt.Errorf("%v: check cannot follow %v", p, h.Unknown))
			}
		}
		if r.separable(p.hosts) && len(report.Local.Fixes)+len(report.Remote.Fixes) > 0 {
			errs[i] = errors.Join(errs[i], fmt.Errorf("%v: check prescribes changes to a healthy site", p))
		}
		if want := r.possiblePaths(p.hosts); r.separable(p.hosts) && want != 0 && report.Redundant != (want > 1) {
			errs[i] = errors.Join(errs[i], fmt.Errorf("%v: check says redundant=%t of %d paths", p, report.Redundant, want))
		}
	}
	return all, errors.Join(errs...)
}

func (r *run) unplugEach() error {
	var forecasts map[*pair]map[*nic]forecast
	err := r.eventually(nil, func() (err error) { // a probe can time out on a busy machine
		forecasts, err = r.forecasts()
		return err
	})
	if err != nil {
		return err
	}
	all := r.all()
	for _, i := range r.random.Perm(len(all)) {
		n, expect := all[i], make(map[*pair]forecast)
		for p := range forecasts {
			expect[p] = forecasts[p][n]
		}
		if err := r.unplug(n, expect); err != nil {
			return fmt.Errorf("unplugging %v: %w", n, err)
		}
		if r.weakARP() { // the ARP caches have changed, and with them what the pairs depend on
			clear(forecasts)
		}
	}
	return nil
}

// unplug drains a NIC if the node agrees, pulls its cable in any case, and restores everything.
func (r *run) unplug(n *nic, expect map[*pair]forecast) error {
	node, pairs := r.nodes[n.host.index], r.pairsOf(n.host)
	result, err := r.drain(n, pairs)
	if err == nil && result != lastPath {
		err = r.checkIdle(n, pairs)
	}
	if err != nil {
		return err
	}
	r.takeTrouble(n.host)
	starved := r.starvationOf(r.pairs...)
	if err := r.change(n, unplugged); err != nil {
		return err
	}
	cut, err := r.watch(pairs, unpluggedFor)
	if err != nil {
		return err
	}
	cut = slices.DeleteFunc(cut, func(p *pair) bool { // a pinned rail may work where plain TCP does not
		promised := expect[p] == survives || result != lastPath // waiting for any other pair could outlast its session
		return promised && r.flowsInTime(p, time.Now(), time.Now().Add(promise-noPath), starved)
	})
	err = errors.Join(r.judgeCheck(pairs, cut, expect), r.judgeDrain(n, result, pairs, cut, starved.total()), r.change(n, healthy))
	if err != nil {
		return err
	}
	r.tally.unplugged++
	if result == drained {
		if err := tell(node, undrainCommand, n.name()); err != nil {
			return err
		}
	}
	if _, err := r.watch(pairs, 0); err != nil {
		return err
	}
	return r.settle(pairs)
}

// drain drains a NIC. A node that was starved of CPU may take a sound rail for degraded, so it gets traffic with which to measure again.
func (r *run) drain(n *nic, pairs []*pair) (result drainResult, err error) {
	for attempt := range 6 {
		time.Sleep(time.Duration(attempt) * time.Second)
		result, err = ask(r.nodes[n.host.index], drainCommand, n.name())
		r.trace.printf("drain %v: %s", n, result)
		if result == lastPath && len(r.takeTrouble(n.host)) > 0 { // a rail has failed since the last repair, and may not be back yet
			if err := r.settle(pairs); err != nil {
				return "", err
			}
			continue
		}
		if result != degraded {
			return result, err
		}
		r.tally.remeasured++
		for _, p := range pairs {
			if err := r.burst(p, largePut, 0); err != nil {
				return "", err
			}
		}
	}
	return lastPath, nil
}

// checkIdle checks that a burst in each direction avoids a NIC. It tries again, because a train of probes may still be ending there.
func (r *run) checkIdle(n *nic, pairs []*pair) (err error) {
	for attempt := range 4 {
		time.Sleep(time.Duration(attempt) * roundGap)
		var moved map[*nic][2]uint64
		moved, err = r.count(func() (err error) {
			for _, p := range pairs {
				err = errors.Join(err, r.burst(p, drainedBurst, 0))
			}
			return err
		})
		if err != nil || max(moved[n][0], moved[n][1]) < idleBytes {
			return err
		}
		err = fmt.Errorf("it is said to be idle, and has sent and received %v bytes", moved[n])
		r.trace.printf("not yet: %v", err)
	}
	return err
}

// takeTrouble returns the trouble in the sessions of a host since the previous call. Those between other hosts do not use its NICs.
func (r *run) takeTrouble(h *host) (list []string) {
	for _, p := range r.nodes {
		list = append(list, slices.DeleteFunc(p.takeTrouble(), func(event string) bool {
			return p.host != h && !strings.Contains(event, " peer="+r.names[h.index]+" ")
		})...)
	}
	return list
}

// certain reports whether a NIC that a pair depends on is also one that it cannot do without. Elsewhere the network may find another
// way, by ARP or by withdrawing a route.
func (r *run) certain(p *pair) bool { return r.separable(p.hosts) && r.layout != loopback }

func (r *run) judgeCheck(pairs, cut []*pair, expect map[*pair]forecast) error {
	for _, p := range pairs {
		switch isCut := slices.Contains(cut, p); {
		case expect[p] == survives && isCut:
			return fmt.Errorf("check said that %v survives", p)
		case expect[p] == survives:
			r.tally.survived++
		case expect[p] == isCutOff && isCut:
			r.tally.critical++
		case expect[p] == isCutOff && r.certain(p):
			return fmt.Errorf("check said that %v depends on it", p)
		}
	}
	return nil
}

func (r *run) judgeDrain(n *nic, result drainResult, pairs, cut []*pair, starved time.Duration) error {
	certain := !slices.ContainsFunc(pairs, func(p *pair) bool { return !r.certain(p) })
	switch trouble := r.takeTrouble(n.host); {
	case result == lastPath && len(cut) == 0 && certain:
		return errors.New("the drain was refused, although every peer has another path")
	case result == lastPath:
		r.tally.refused++
	case len(cut) > 0:
		return fmt.Errorf("it was %s, and %v lost the last path", result, cut)
	case len(trouble) > 0 && certain && starved > shortestTimeout:
		r.tally.explained++
	case len(trouble) > 0 && certain:
		return fmt.Errorf("it was %s, and caused a failover: %v", result, trouble)
	case result == drained:
		r.tally.drained++
	}
	return nil
}
