package main

import (
	"fmt"
	"time"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

// peerRows have a server whose peers share its NICs.
func peerRows() (list []bars.Row) {
	for _, s := range []cell.Spec{
		{Size: 4 << 10, Clients: 64, Rails: 4, Mbit: 5},
		{Size: 16 << 10, Clients: 16, Rails: 8, Mbit: 10},
		{Size: 64 << 10, Clients: 16, Rails: 8, Mbit: 20},
	} {
		s.Load, s.Callers, s.Warm = cell.Get, s.Clients, 10*time.Second
		name := fmt.Sprintf("peers get %s x%d", cell.Bytes(s.Size), s.Clients)
		list = append(list, needsLinks(row(name, s, bars.Bandwidth, bars.AtLeast(0.85, raw, s).Aiming(0.95))))
	}
	for _, load := range []cell.Load{cell.Get, cell.Put} {
		alone := cell.Spec{Load: load, Size: 256 << 10, Callers: 1, Rails: 2, Mbit: 100, Warm: time.Second}
		beside := bars.With(alone, func(s *cell.Spec) { s.Rebuilders, s.Beside = 3, 256<<10 })
		name := fmt.Sprintf("peers %s beside a rebuild", load)
		list = append(list, needsLinks(row(name, beside, bars.Bandwidth, bars.AtLeast(0.8, ours, alone).Aiming(0.9))))
	}
	return list
}
