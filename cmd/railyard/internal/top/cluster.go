package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"railyard/snapshot"
)

const (
	// maxAddressWidth has room for an IPv6 address and its port.
	maxAddressWidth = 47
	kindWidth       = 32
)

// troubles are the states other than up, the least urgent first.
var troubles = []snapshot.MemberState{snapshot.MemberLeaving, snapshot.MemberNoQuorum, snapshot.MemberSilent, snapshot.MemberFailed}

// cluster draws the node's view of its cluster, if it uses package membership.
func (d *drawing) cluster(c *snapshot.Cluster) {
	if c.Quorum == 0 {
		return
	}
	style, state := plain, "quorum"
	if !c.HasQuorum {
		style, state = red, "NO QUORUM"
	}
	d.styled(style, fmt.Sprintf("cluster %s  members %d  %s (%d answer, %d needed)  failed %d  left %d  quorum losses %d",
		c.Name, c.Members, state, c.Answering, c.Quorum, c.Failed, c.Left, c.QuorumLosses))
}

// members returns the members of the node's cluster: first those in trouble. The heading counts them, since a terminal may show only
// a few.
func members(n *snapshot.Node) section {
	byState := make(map[snapshot.MemberState]int)
	width := 0
	all := slices.Concat(n.Members, n.FailedMembers)
	for _, m := range all {
		byState[m.State]++
		width = max(width, len([]rune(m.Address)))
	}
	width = min(max(width, nameWidth), maxAddressWidth)
	list := slices.SortedStableFunc(slices.Values(all), func(a, b snapshot.Member) int {
		return cmp.Compare(slices.Index(troubles, b.State), slices.Index(troubles, a.State))
	})
	const row = "%s %-9s %8s  %s"
	var rows []string
	for _, m := range list {
		since := span(max(n.At.Sub(m.Since), 0))
		rows = append(rows, fmt.Sprintf(row, pad(clip(m.Address, width), width, true), m.State, since, m.Since.Format("Jan _2 15:04:05")))
	}
	var heading strings.Builder
	fmt.Fprintf(&heading, row, pad(fmt.Sprintf("MEMBERS (%d)", len(n.Members)), width, true), "STATE", "FOR", "SINCE")
	for _, state := range slices.Backward(troubles) {
		if byState[state] > 0 {
			fmt.Fprintf(&heading, "  (%d %s)", byState[state], state)
		}
	}
	return section{heading: heading.String(), rows: rows, optional: true}
}

// grains returns this member's kinds of grains: first those with the most failed starts, then those with the most grains.
func grains(kinds []snapshot.GrainKind) section {
	list := slices.SortedStableFunc(slices.Values(kinds), func(a, b snapshot.GrainKind) int {
		return cmp.Or(cmp.Compare(b.FailedStarts, a.FailedStarts), cmp.Compare(b.Running, a.Running))
	})
	const row = "%s %8s %12s %14s"
	var rows []string
	for _, k := range list {
		rows = append(rows, fmt.Sprintf(row, pad(clip(k.Kind, kindWidth), kindWidth, true), count(float64(k.Running)),
			count(float64(k.Activations)), count(float64(k.FailedStarts))))
	}
	heading := pad(fmt.Sprintf("KINDS OF GRAINS (%d)", len(list)), kindWidth, true)
	return section{heading: fmt.Sprintf(row, heading, "RUNNING", "ACTIVATIONS", "FAILED STARTS"), rows: rows, optional: true}
}
