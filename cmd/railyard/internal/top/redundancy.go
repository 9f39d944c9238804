package top

import (
	"fmt"
	"slices"
	"strings"

	"railyard/snapshot"
)

// redundancy draws the independent paths to each peer, the fewest first.
func (d *drawing) redundancy(peers []snapshot.Endpoint) {
	if len(peers) == 0 {
		return
	}
	peers = slices.Clone(peers)
	slices.SortStableFunc(peers, func(a, b snapshot.Endpoint) int { return a.IndependentPaths - b.IndependentPaths })
	var parts []string
	for _, e := range peers {
		parts = append(parts, fmt.Sprintf("%d to %s", e.IndependentPaths, e.Name))
	}
	style := plain
	if peers[0].IndependentPaths < 2 {
		style = yellow
	}
	d.styled(style, "independent paths: "+strings.Join(parts, ", "))
}
