package top

import (
	"fmt"
	"strings"

	"railyard/snapshot"
)

// memory draws the use of the node's memory budget and the largest holder of each kind, if the state has a budget.
func (d *drawing) memory(m snapshot.Memory) {
	if m.Limit == 0 {
		return
	}
	style, parts := plain, []string{fmt.Sprintf("memory %s of %s", size(m.Used()), size(m.Limit))}
	for _, count := range []struct {
		what string
		n    int
	}{{"paused actors", m.PausedActors}, {"waiting peers", m.WaitingPeers}} {
		if count.n > 0 {
			style, parts = yellow, append(parts, fmt.Sprintf("%s %d", count.what, count.n))
		}
	}
	if m.Departed > 0 {
		parts = append(parts, "from departed peers "+size(m.Departed))
	}
	for _, kind := range []struct {
		name    string
		holders []snapshot.Holder
	}{{"actor", m.Actors}, {"service", m.Services}, {"peer", m.Peers}} {
		if len(kind.holders) > 0 && kind.holders[0].Bytes >= m.Limit/100 {
			parts = append(parts, fmt.Sprintf("%s %s %s", kind.name, kind.holders[0].Name, size(kind.holders[0].Bytes)))
		}
	}
	d.styled(style, strings.Join(parts, "  "))
}
