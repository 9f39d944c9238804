package main

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"railyard/rail"
)

const (
	// busyBytes is more than heartbeats, probes and the acknowledgements of a burst add up to.
	busyBytes = 100 << 10
	burstTime = 200 * time.Millisecond
	maxBursts = 4
)

// burst puts data in both directions of a pair, one after the other.
func (r *run) burst(p *pair, size int, d time.Duration) (err error) {
	for end := range 2 {
		node, peer := r.node(p, end)
		err = errors.Join(err, tell(node, burstCommand, burst{peer, size, d}))
	}
	return err
}

// count returns the bytes that each physical NIC sends and receives while f runs.
func (s *site) count(f func() error) (map[*nic][2]uint64, error) {
	moved := make(map[*nic][2]uint64)
	read := func() error {
		for _, n := range s.all() {
			link, err := n.host.Netlink().LinkByIndex(n.link.Attrs().Index)
			if err != nil {
				return err
			}
			moved[n] = [2]uint64{link.Attrs().Statistics.TxBytes - moved[n][0], link.Attrs().Statistics.RxBytes - moved[n][1]}
		}
		return nil
	}
	return moved, errors.Join(read(), f(), read())
}

// checkCounters waits until what two nodes report agrees with the byte counters. Rails may be moving, so it takes several samples.
// Later ones are longer, since a short burst may not spread over many rails.
func (r *run) checkCounters(p *pair) error {
	bursts := 0
	return r.eventually(nil, func() error {
		if cut, err := r.watch([]*pair{p}, 0); len(cut) > 0 {
			return err
		}
		bursts = min(bursts+1, maxBursts)
		err := r.compareCounters(p, bursts)
		if err == nil {
			r.tally.counted++
		}
		return err
	})
}

// compareCounters sends bursts each way. Independent paths need as many NICs at each host that both send and receive them.
func (r *run) compareCounters(p *pair, bursts int) error {
	moved, err := r.count(func() (err error) {
		for range bursts {
			err = errors.Join(err, r.burst(p, largePut, burstTime))
		}
		return err
	})
	a, errA := r.status(p, 0)
	b, errB := r.status(p, 1)
	if err := errors.Join(err, errA, errB); err != nil {
		return err
	}
	var busy [2][2]int // by end and direction
	text, managementBusy := "", false
	for end, h := range p.ends {
		for _, n := range h.nic {
			text += fmt.Sprintf(" %v %d/%d", n, moved[n][0]>>10, moved[n][1]>>10)
			for way := range 2 {
				if moved[n][way] > busyBytes {
					busy[end][way]++
					managementBusy = managementBusy || n.plane == managementPlane
				}
			}
		}
	}
	r.trace.printf("%v: independent %d and %d, %d rails; KiB sent/received:%s", p, a.Independent, b.Independent, len(a.Rails), text)
	counted := min(busy[0][0], busy[0][1], busy[1][0], busy[1][1])
	switch {
	case managementBusy && r.management != active && (r.management != standby || hasWorking(a, rail.Active)):
		return fmt.Errorf("%v: data crosses the management network, which is %s", p, r.management)
	case r.management == standby && !managementBusy && r.managementWorks(p):
		counted++
	}
	// Rails that receive on one NIC and send on another can keep all busy without being independent.
	if a.Independent == b.Independent && a.Independent > 0 && a.Independent < counted && (r.layout == loopback || r.crossedARP(p)) {
		return nil
	}
	if a.Independent != counted || b.Independent != counted {
		for _, st := range a.Rails {
			r.trace.printf("  rail %d from %s to %s is %v, and has sent %d bytes", st.ID, st.Local, st.Remote, st.State, st.BytesOut)
		}
		return fmt.Errorf("%v: the nodes report %d and %d independent paths, and the counters show %d",
			p, a.Independent, b.Independent, counted)
	}
	if r.separable(p.hosts) && len(r.faulty()) == 0 {
		return errors.Join(r.unsettled(p, a), r.unsettled(p, b), r.checkRailCount(p, a), r.checkRailCount(p, b))
	}
	return nil
}

func hasWorking(s status, role rail.Role) bool {
	return slices.ContainsFunc(s.Rails, func(st rail.Status) bool { return st.Role == role && st.State == rail.Up })
}

func (r *run) managementWorks(p *pair) bool {
	return p.ends[0].inPlane(managementPlane).fault == healthy && p.ends[1].inPlane(managementPlane).fault == healthy
}

// checkRailCount checks that no stand-in outlives the repair: a pair needs at most one path for each address or NIC of its larger host.
func (r *run) checkRailCount(p *pair, s status) error {
	limit, paths := 0, make(map[[2]string]bool)
	for _, h := range p.ends {
		limit = max(limit, len(r.dataIPs(h)), len(h.nic))
	}
	if r.floating || r.management != noManagement || r.tunnel != noTunnel { // an address may have several partners that it can reach
		limit++
	}
	for _, st := range s.Rails {
		paths[[2]string{st.Local, st.Remote}] = true
	}
	if len(paths) > limit {
		return fmt.Errorf("%v has rails on %d pairs of addresses, where %d are enough", p, len(paths), limit)
	}
	return nil
}

// crossedARP reports whether two NICs of one host both receive for addresses that are not theirs.
func (s *site) crossedARP(p *pair) bool {
	for end, h := range p.ends {
		entries, _ := h.Netlink().NeighList(0, unix.AF_INET) // without them the strict comparison applies
		wrong, peer := make(map[*nic]bool), p.ends[1-end]
		for _, e := range entries {
			for _, n := range peer.nic {
				for _, owner := range peer.nic {
					if owner != n && e.IP.Equal(s.ip(owner).AsSlice()) && bytes.Equal(e.HardwareAddr, n.upper.Attrs().HardwareAddr) {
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
