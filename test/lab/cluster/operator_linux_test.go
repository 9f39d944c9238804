//go:build !race

package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"railyard/snapshot"
	"railyard/test/internal/nodeproc"
)

// This file has what an operator or an accident does to the size of a site's cluster.

func address(i int) string { return host(i, 0) + ":7400" }

func (s *site) node(i int) snapshot.Node {
	node, err := nodeCommand.Call(s.t.Context(), s.processes[i], nodeproc.None{})
	require.NoError(s.t, err)
	return node
}

// await returns when a member's snapshot meets a condition.
func (s *site) await(i int, what string, met func(snapshot.Node) bool) {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		node := s.node(i)
		if met(node) {
			return
		}
		require.Less(s.t, time.Since(began), 2*patience, "member %d waits for %s: %+v, voters %v", i, what, node.Cluster, node.Voters)
	}
}

// awaitVoters returns when each of some members has a quorum, and takes just them for the voters.
func (s *site) awaitVoters(side ...int) {
	var want []string
	for _, i := range side {
		want = append(want, address(i))
	}
	slices.Sort(want)
	for _, i := range side {
		s.await(i, fmt.Sprint("the voters ", side), func(n snapshot.Node) bool {
			return n.Cluster.HasQuorum && len(n.MissingVoters) == 0 && slices.Equal(slices.Sorted(slices.Values(n.Voters)), want)
		})
	}
}

// start starts members without load, and does not wait for them to meet.
func (s *site) start(at ...int) {
	for _, i := range at {
		s.processes[i] = s.run(i, 0)
	}
}

// grow starts members, and their load once all agree.
func (s *site) grow(at ...int) {
	s.start(at...)
	s.awaitAll()
	s.setLoad(s.loaded)
}

func (s *site) stop(at ...int) {
	for _, i := range at {
		require.NoError(s.t, s.processes[i].Stop(s.t.Context()))
		s.processes[i] = nil
	}
}

// vanish cuts the power of hosts, so that nothing refuses a connection there. They all fall silent before the first one ends.
func (s *site) vanish(at ...int) {
	for _, i := range at {
		require.NoError(s.t, s.processes[i].Pause())
	}
	for _, i := range at {
		s.unplug(i, 0, true)
		s.unplug(i, 1, true)
		s.processes[i].Kill()
		s.processes[i] = nil
	}
}

// roll restarts members with a program, one after the other, and logs how long that takes. No call may fail.
func (s *site) roll(name, program string, at ...int) {
	began := time.Now()
	for _, i := range at {
		s.stop(i)
		s.programs[i] = program
		s.restart(i)
	}
	took := time.Since(began).Round(10 * time.Millisecond)
	s.settle()
	s.requireUnnoticed(fmt.Sprint(name, " of ", at, " in ", took))
}

// settle returns when all grains answer each member, and the earlier calls have ended. So each failure counts toward its own step.
func (s *site) settle() {
	for _, i := range s.running() {
		s.sweep(i)
	}
	for _, i := range s.running() {
		s.command(s.processes[i], drainCommand, 0)
	}
}

// plugInto moves hosts to a bridge of each switch.
func (s *site) plugInto(bridge string, at ...int) {
	for _, device := range s.switches {
		if _, err := device.Netlink().LinkByName(bridge); err != nil {
			require.NoError(s.t, device.Netlink().LinkAdd(&netlink.Bridge{Name: bridge}))
		}
		for _, i := range at {
			require.NoError(s.t, device.Netlink().LinkSetMaster(s.up(device, fmt.Sprint("p", i)), s.up(device, bridge)))
		}
	}
}

// partition cuts off a minority, whose members still reach each other, until the others have removed it and run all grains.
func (s *site) partition(minority ...int) {
	majority := slices.DeleteFunc(s.running(), func(i int) bool { return slices.Contains(minority, i) })
	s.plugInto("br1", minority...)
	for _, i := range majority {
		s.await(i, "the removal of the minority", func(n snapshot.Node) bool { return n.Cluster.Members == len(majority) })
	}
	s.sweep(majority[0])
	for _, i := range minority {
		require.False(s.t, s.state(i).HasQuorum, "member %d", i)
	}
	s.plugInto("br0", minority...)
	s.awaitAll()
	s.settle()
	require.Zero(s.t, s.report(fmt.Sprint("a partition of ", minority, " from ", majority)).overlaps)
}
