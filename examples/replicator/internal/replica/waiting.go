package replica

import (
	"fmt"
	"slices"
	"strings"
)

// Wait is a condition that keeps a member, or its volume, from full service.
type Wait struct {
	Code   string // one of the constants below
	Reason string
	Remedy string // what ends it
}

// Codes of a Wait.
const (
	WaitEmpty     = "empty"
	WaitCreation  = "creation"
	WaitSettings  = "settings"
	WaitUnrelated = "unrelated"
	WaitDiverged  = "diverged"
	WaitNotMember = "not-member"
	WaitRemoved   = "removed"
	WaitMajority  = "majority"
	WaitTakeover  = "takeover"
	WaitResync    = "resync"
	WaitPeer      = "peer"
	WaitDamage    = "damage"
	WaitCouncil   = "council" // reported by the owner of the consensus
	WaitDisk      = "disk"
	WaitDegraded  = "degraded"
	WaitBarred    = "barred"
)

const (
	remedySettings = "restart the misconfigured node with the settings of the others"
	remedyChoose   = "stop the node whose data you do not want, move its data directory away and start it once with --restored"
	remedyMajority = "start the missing members, or, if they run, see in the log why they cannot connect: all need the same secret. " +
		"Only if a majority has lost its data for good, " +
		"restart the node with the newest data with `replicator serve --force-survivor`"
)

func mismatch(a, b *Hello, ofA, ofB string) Wait {
	return Wait{WaitSettings, fmt.Sprintf("%s has %s, but %s has %s", a.Name, ofA, b.Name, ofB), remedySettings}
}

func otherSize(a, b *Hello) Wait {
	w := mismatch(a, b, fmt.Sprint("--size ", a.Size), fmt.Sprint("--size ", b.Size))
	w.Remedy += ", on an empty data directory"
	return w
}

func unrelated(a, b *Hello) Wait {
	return Wait{WaitUnrelated, fmt.Sprintf("%s and %s hold unrelated volumes of one name; both are kept", a.Name, b.Name), remedyChoose}
}

func diverged(a, b *Hello) Wait {
	return Wait{WaitDiverged, fmt.Sprintf("the copies of %s and %s have diverged through a forced recovery or a restore; both are kept",
		a.Name, b.Name), remedyChoose}
}

func notMember(n Name) Wait {
	return Wait{WaitNotMember, fmt.Sprintf("%s is not a member of the volume", n),
		fmt.Sprintf("run `replicator member add %s` or `replicator member replace` at a member, or stop that node", n)}
}

func joinNames(names []Name) string {
	list := make([]string, len(names))
	for i, n := range names {
		list[i] = string(n)
	}
	return strings.Join(list, ", ")
}

// waiting lists what the member waits for, causes before their consequences.
func (m *Member) waiting() []Wait {
	var list []Wait
	for _, c := range m.contacts {
		if c.refusal.Code != "" && !slices.Contains(list, c.refusal) {
			list = append(list, c.refusal)
		}
	}
	switch {
	case len(list) > 0 && len(m.up) == 0:
		return list
	case m.state.Founding():
		return append(list, Wait{WaitCreation, "creating the volume takes a majority of " + joinNames(m.roster.Members),
			"start the other members with `replicator serve --new`"})
	case !m.state.Identity.settled() && m.state.Lost == "":
		return append(list, Wait{WaitEmpty, "the data directory is empty, and no reachable member holds the volume",
			"start the members that hold it; to create a volume, restart every member once with `replicator serve --new`"})
	case m.removed():
		w := notMember(m.set.Self)
		w.Code = WaitRemoved
		return append(list, w)
	}
	return slices.Concat(list, m.waitingForDisks(), m.waitingForData(), m.waitingForPeers(), m.waitingForCopies(), m.waitingForAdmission())
}

// degraded lists the members that are unreachable, out of sync, lagging or on a failed disk.
func (m *Member) degraded() (list []Name) {
	for _, n := range m.roster.Members {
		ok := m.state.Whole && m.disk.fault == ""
		if n != m.set.Self {
			ok = slices.Contains(m.up, n) && m.contact(n).healthy() &&
				(m.out == nil || slices.ContainsFunc(m.out.peers, func(x *peer) bool { return x.name == n && x.counts() && !x.lags() }))
		}
		if !ok || !m.roster.Has(n) {
			list = append(list, n)
		}
	}
	return list
}

// healthy reports whether the peer says that its copy is whole and its disk works.
func (c *contact) healthy() bool { return c.hello.Whole && c.hello.DiskFault == "" }

func (m *Member) waitingForDisks() (list []Wait) {
	const remedy = "repair the disk or free space on it, and the member rejoins by itself; or replace the disk"
	switch {
	case m.disk.aside:
		list = append(list, Wait{WaitDisk, "this member has given up its roles, because its disk has failed: " + m.disk.fault, remedy})
	case m.disk.fault != "":
		list = append(list, Wait{WaitDisk, "this member's disk has failed, and too few others are healthy: " + m.disk.fault, remedy})
	}
	for _, h := range m.Admitted() {
		if h.DiskFault != "" {
			list = append(list, Wait{WaitDisk, fmt.Sprintf("the disk of %s has failed: %s", h.Name, h.DiskFault), remedy})
		}
	}
	return list
}

// waitingForCopies names the degraded members that are running; waitingForPeers has the others.
func (m *Member) waitingForCopies() []Wait {
	lagging := slices.DeleteFunc(m.degraded(), func(n Name) bool { return n != m.set.Self && m.contact(n) == nil })
	if len(lagging) == 0 || m.roster.Epoch == 0 {
		return nil
	}
	return []Wait{{WaitDegraded, "fewer copies than intended; not up to date: " + joinNames(lagging),
		"none while they catch up; if this lasts, see `replicator status` at those nodes"}}
}

// removed reports whether the newest known roster leaves this member out.
func (m *Member) removed() bool {
	newest := Roster{Epoch: m.roster.Epoch, Version: m.roster.Version, Members: m.roster.All()}
	for _, h := range m.Admitted() {
		if r := (Roster{Epoch: h.Epoch, Version: h.Version, Members: h.Members}); r.Newer(&newest) {
			newest = r
		}
	}
	return newest.Epoch > 0 && !slices.Contains(newest.Members, m.set.Self)
}

func (m *Member) waitingForData() []Wait {
	var list []Wait
	if !m.state.Whole {
		w := Wait{WaitResync, "this copy does not count until it has been resynced", "none: the primary resyncs it once a majority runs"}
		if m.state.Lost != "" {
			w.Reason += " (" + m.state.Lost + ")"
		}
		list = append(list, w)
	}
	if len(m.damage) > 0 {
		list = append(list, Wait{WaitDamage, "this copy has damaged blocks for which no good copy has been found yet",
			"start the members that are down, or overwrite the blocks that `replicator scrub` lists"})
	}
	return list
}

func (m *Member) waitingForPeers() []Wait {
	var away, lacking []Name
	for _, n := range m.roster.All() {
		vouches := n == m.set.Self && m.state.vouches()
		if slices.Contains(m.up, n) {
			vouches = m.contact(n).hello.Vouches
		} else if n != m.set.Self && m.contact(n) == nil {
			away = append(away, n)
		}
		if !vouches && slices.Contains(m.roster.Members, n) {
			lacking = append(lacking, n)
		}
	}
	switch {
	case len(m.roster.Members) == 0:
		return nil
	case len(m.roster.Members)-len(lacking) < m.roster.Quorum():
		return []Wait{{WaitMajority, "no majority; unreachable or without trusted data: " + joinNames(lacking), remedyMajority}}
	case m.out != nil && m.out.phase == asking:
		return []Wait{{WaitTakeover, "no reachable member is known to hold every acknowledged write; last in sync: " +
			joinNames(m.roster.InSync), remedyMajority}}
	case m.out != nil && m.out.phase == opening:
		return []Wait{{WaitTakeover, "the volume opens when a majority has caught up", "none: `replicator status --watch` shows progress"}}
	case len(away) > 0:
		return []Wait{{WaitPeer, "fewer copies than intended; unreachable: " + joinNames(away),
			"start those nodes, or run `replicator member replace` or `replicator member remove`"}}
	}
	return nil
}
