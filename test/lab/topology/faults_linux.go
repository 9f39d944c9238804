package main

import (
	"errors"
	"slices"
	"time"
)

const events = 8

func (r *run) faulty() []*nic {
	return slices.DeleteFunc(r.all(), func(n *nic) bool { return n.fault == healthy })
}

func (r *run) healAll() (err error) {
	for _, n := range r.faulty() {
		err = errors.Join(err, r.change(n, healthy))
	}
	return err
}

// faults cuts, heals, renumbers and restarts at random. Most events hit one pair, so that its faults overlap.
func (r *run) faults() error {
	if r.translation != untranslated { // after a restart, only one end could connect
		return nil
	}
	focus := pick(r.random, r.pairs...)
	// partitioned counts the events since all traffic last flowed; untold is set if an address changed in that time.
	partitioned, untold := 0, false
	var cut []*pair
	for i := range events {
		var err error
		n := pick(r.random, slices.Concat(focus.ends[0].nic, focus.ends[1].nic, pick(r.random, r.host...).nic[:1])...)
		hit := r.pairsOf(n.host)
		switch dice := r.random.IntN(10); {
		case partitioned >= 4 || i == events-1:
			err, hit = r.healAll(), r.pairs
		case dice < 2 && !untold && n.host.naming != unnamed: // a node that nobody was told about and that calls nobody cannot be found
			err = r.restart(n.host)
		case dice < 4 && partitioned == 0 && r.mayRenumber(n):
			err, untold = r.renumber(n), true
			r.trace.printf("%v is now %v", n, r.ip(n))
		case n.fault != healthy || partitioned > 0 && dice < 8 && len(r.faulty()) > 0:
			n = pick(r.random, r.faulty()...)
			err, hit = r.change(n, healthy), r.pairsOf(n.host)
		default:
			err = r.change(n, pick(r.random, r.faultsOf(n)...))
		}
		if err != nil {
			return err
		}
		r.tally.events++
		hit = append(slices.DeleteFunc(cut, func(p *pair) bool { return slices.Contains(hit, p) }), hit...)
		if cut, err = r.watch(hit, time.Duration(300+r.random.IntN(600))*time.Millisecond); err != nil {
			return err
		}
		if len(cut) == 0 {
			partitioned, untold = 0, false
		} else {
			partitioned++
			r.tally.partitions++
		}
		if (i == events/2 || i == events-1) && !slices.Contains(cut, focus) {
			if err := r.checkCounters(focus); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *run) faultsOf(n *nic) []fault {
	switch {
	case r.layout == loopback: // a routing daemon would treat a silent NIC like one that is unplugged
		return []fault{unplugged}
	case n.host.naming != byNIC && n.host.naming != byAddress: // it would not even listen on a disabled NIC
		return []fault{unplugged, dark, deaf}
	}
	return []fault{unplugged, unplugged, dark, deaf, disabled}
}
