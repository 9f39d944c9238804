package top

import (
	"fmt"
	"slices"
	"strings"

	"railyard/snapshot"
)

// redundancy draws the independent paths to each peer, the fewest first.
func (d *drawing) redundancy(peers []snapshot.Endpoint) {
	peers = slices.DeleteFunc(slices.Clone(peers), func(e snapshot.Endpoint) bool { // an older node does not count them
		return e.IndependentPaths == 0 && slices.ContainsFunc(e.Rails, func(r snapshot.Rail) bool { return r.Working() })
	})
	if len(peers) == 0 {
		return
	}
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
