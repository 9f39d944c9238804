package top

import (
	"cmp"
	"fmt"
	"strings"

	"railyard/snapshot"
)

// protocols returns one line for each wire version and feature set in use, so that a rolling upgrade shows which peers are behind.
// Peers without an agreement are left out.
func protocols(peers []snapshot.Endpoint) []string {
	type agreement struct {
		version  uint32
		features string
	}
	var order []agreement
	names := make(map[agreement][]string)
	for i := range peers {
		p := &peers[i]
		if p.WireVersion == 0 {
			continue
		}
		a := agreement{p.WireVersion, cmp.Or(strings.Join(p.Features, " "), "no features")}
		if names[a] == nil {
			order = append(order, a)
		}
		names[a] = append(names[a], p.Name)
	}
	var lines []string
	for _, a := range order {
		who := names[a][0]
		if more := len(names[a]) - 1; more > 0 {
			who += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, fmt.Sprintf("wire v%d with %s: %s", a.version, who, a.features))
	}
	return lines
}
