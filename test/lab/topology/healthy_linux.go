package main

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"railyard/rail"
)

// This file checks a site on which nothing is broken.

// checkListeners checks that a wildcard greets at each address at which a plain wildcard listener is reached.
func (r *run) checkListeners() error {
	for _, h := range r.host {
		if h.naming != wildcard {
			continue
		}
		ips := r.dataIPs(h)
		for _, n := range h.data() {
			for _, number := range r.numbers(n)[1:] {
				ips = append(ips, r.beside(n, number, 4).Addr())
			}
		}
		var dials []dial
		for _, ip := range ips {
			dials = append(dials, dial{to: netip.AddrPortFrom(ip, oraclePort)}, dial{to: netip.AddrPortFrom(ip, nodePort)})
		}
		err := r.eventually(nil, func() error {
			got, err := answers(r.host[(h.index+1)%len(r.host)], dials)
			for d := range got {
				if _, greets := got[dial{to: netip.AddrPortFrom(d.to.Addr(), nodePort)}]; !greets {
					err = errors.Join(err, fmt.Errorf("the wildcard of %v does not answer at %v", h, d.to.Addr()))
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkHealthy checks that each pair with the right host settings has all its paths, and raises no alert.
func (r *run) checkHealthy() error {
	if err := r.settle(r.pairs); err != nil {
		return err
	}
	if err := r.checkCounters(pick(r.random, r.pairs...)); err != nil {
		return err
	}
	for _, p := range r.pairs {
		if !r.separable(p.hosts) {
			continue
		}
		if err := errors.Join(r.checkNotDegraded(p, 0), r.checkNotDegraded(p, 1)); err != nil {
			return err
		}
		r.tally.quiet++
	}
	return nil
}

// checkNotDegraded evaluates RailyardRailDegraded, which fires after a minute, under a light load.
func (r *run) checkNotDegraded(p *pair, end int) error {
	for began := time.Now(); ; time.Sleep(time.Second) {
		s, err := r.status(p, end)
		i := slices.IndexFunc(s.Rails, func(st rail.Status) bool { return st.DegradedReason != "" })
		if err != nil || i < 0 {
			return err
		}
		if time.Since(began) > time.Minute {
			return fmt.Errorf("%v: alert RailyardRailDegraded at %v: rail %d: %s", p, p.ends[end], s.Rails[i].ID, s.Rails[i].DegradedReason)
		}
		if _, err := r.watch([]*pair{p}, 0); err != nil {
			return err
		}
	}
}

// settle waits until pairs on a healthy network are as they should be, and no rail is in transition.
func (r *run) settle(pairs []*pair) error {
	return r.eventually(pairs, func() error {
		for _, p := range pairs {
			for end := range 2 {
				s, err := r.status(p, end)
				if err == nil {
					err = r.unsettled(p, s)
				}
				if err != nil {
					return fmt.Errorf("%v at %v: %w", p, p.ends[end], err)
				}
			}
		}
		return nil
	})
}

func (r *run) unsettled(p *pair, s status) error {
	if i := slices.IndexFunc(s.Rails, func(st rail.Status) bool { return st.State == rail.Probation || st.Drained }); i >= 0 {
		return fmt.Errorf("rail %d is on probation or drained", s.Rails[i].ID)
	}
	if !r.separable(p.hosts) {
		return nil
	}
	if want := r.possiblePaths(p.hosts); want != 0 && s.Independent != want {
		return fmt.Errorf("%d independent paths, where the network allows %d", s.Independent, want)
	}
	// A tunnel is a second rail on one NIC, which is what that alert is for.
	return alert(s, r.tunnel == noTunnel)
}

// alert evaluates RailyardRailDown and, if asked, RailyardOneRailLeft of docs/alerts.yml. It is stricter than the first in that every
// connection of a path must be up.
func alert(s status, oneRailLeft bool) error {
	locals, remotes := make(map[string]bool), make(map[string]bool)
	for _, st := range s.Rails {
		if st.OutOfService {
			continue
		}
		if st.State != rail.Up {
			return fmt.Errorf("alert RailyardRailDown: %s to %s is %v: %s", st.Local, st.Remote, st.State, st.Reason)
		}
		locals[st.Local], remotes[st.Remote] = true, true
	}
	if oneRailLeft && s.Independent <= 1 && len(locals) > 1 && len(remotes) > 1 {
		return errors.New("alert RailyardOneRailLeft")
	}
	return nil
}
