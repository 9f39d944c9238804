package main

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// busyBytes is more than heartbeats, probes and the acknowledgements of a burst add up to.
const busyBytes = 100 << 10

// checkCounters waits until what the nodes report agrees with the byte counters. Rails may be moving, so it takes several samples.
func (r *run) checkCounters() (err error) {
	r.tally.counted++
	for end := time.Now().Add(patience); time.Now().Before(end); {
		if flows, err := r.watch(300 * time.Millisecond); !flows {
			r.tally.counted--
			return err
		}
		if err = r.compareCounters(); err == nil {
			return nil
		}
		r.trace.printf("not yet: %v", err)
	}
	return err
}

// compareCounters sends a burst each way. Independent paths need as many NICs at each host that both send and receive it.
func (r *run) compareCounters() error {
	before, err := r.counters()
	if err != nil {
		return err
	}
	a, errA := r.nodes[0].ask(burstCommand)
	b, errB := r.nodes[1].ask(burstCommand)
	after, err := r.counters()
	if err := errors.Join(errA, errB, err); err != nil {
		return err
	}
	var busy [2][2]int // by host and direction
	text := ""
	for _, n := range r.all() {
		text += fmt.Sprintf(" %v %d/%d", n, (after[n][0]-before[n][0])>>10, (after[n][1]-before[n][1])>>10)
		for way := range 2 {
			if after[n][way]-before[n][way] > busyBytes {
				busy[n.host][way]++
			}
		}
	}
	counted := min(busy[0][0], busy[0][1], busy[1][0], busy[1][1])
	r.trace.printf("independent %d and %d, %d of %d rails up; KiB sent/received:%s", a.Independent, b.Independent, a.Up, a.Rails, text)
	if a.Independent == b.Independent && a.Independent > 0 && a.Independent < counted && r.crossedARP() {
		return nil
	}
	if a.Independent != counted || b.Independent != counted {
		return fmt.Errorf("the nodes report %d and %d independent paths, and the counters show %d", a.Independent, b.Independent, counted)
	}
	paths, rails := min(r.nics[0], r.nics[1]), max(r.nics[0], r.nics[1])
	if r.separable() && len(r.faulty()) == 0 && (counted != paths || a.Rails > rails || b.Rails > rails) {
		return fmt.Errorf("%d paths on %d and %d rails, where the network allows %d on %d", counted, a.Rails, b.Rails, paths, rails)
	}
	return nil
}

// crossedARP reports whether two NICs of one host both receive for addresses that are not theirs. Rails then come in on one NIC and
// leave on another, so that all are busy without being independent, and the counters give only an upper bound.
func (s *site) crossedARP() bool {
	for h, host := range s.hosts {
		entries, _ := host.Netlink().NeighList(0, unix.AF_INET) // without them the strict comparison applies
		wrong := make(map[*nic]bool)
		for _, e := range entries {
			for _, n := range s.nic[1-h] {
				for _, owner := range s.nic[1-h] {
					if owner != n && e.IP.Equal(s.ip(owner).AsSlice()) && bytes.Equal(e.HardwareAddr, n.link.Attrs().HardwareAddr) {
						wrong[n] = true
					}
				}
			}
		}
		if len(wrong) > 1 {
			return true
		}
	}
	return false
}
