package main

import (
	"time"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

// The loads of a server that has many clients and mixed traffic.
var (
	behind  = cell.Spec{Load: cell.Request, Size: 64, Callers: 16, Pause: 15 * time.Millisecond, Rails: 2, Beside: 4 << 20, Mbit: 1000}
	chatter = cell.Spec{Load: cell.Request, Size: 200, Callers: 64, Clients: 64, Pause: 200 * time.Millisecond, Rails: 2}
	fanIn4K = cell.Spec{Load: cell.Get, Size: 4 << 10, Callers: 256, Clients: 64, Rails: 2}
	fanIn1M = cell.Spec{Load: cell.Get, Size: 1 << 20, Callers: 32, Clients: 32, Rails: 2}
	call    = cell.Spec{Load: cell.Call, Size: 200, Callers: 64, Rails: 2}
)

func serverRows() []bars.Row {
	ownTCP := bars.With(behind, func(s *cell.Spec) { s.OwnTCP = true })
	local := bars.With(put4M, func(s *cell.Spec) { s.Local = true })
	return []bars.Row{
		needsLinks(row("behind1g, p99", behind, bars.P99, bars.AtMost(1.25, ours, ownTCP).Aiming(0.67))),
		needsLinks(row("beside1g", behind, bars.Beside, bars.AtLeast(0.95, ours, ownTCP).Aiming(1))),
		row("chatter", chatter, bars.PerCPU, bars.AtLeast(0.3, raw, chatter).Aiming(0.7)),
		row("fanin4k x64", fanIn4K, bars.Rate, bars.AtLeast(0.6, raw, fanIn4K).Aiming(1)),
		row("fanin1m x32", fanIn1M, bars.Bandwidth, bars.Figure(raw, fanIn1M)),
		row("call x64", call, bars.Rate, bars.AtLeast(2, proto, call).Aiming(3), bars.AtLeast(1.4, rpc, call).Aiming(2)),
		row("local4m", local, bars.Bandwidth, bars.AtLeast(1.9, raw, local).Aiming(3)),
	}
}

func needsLinks(r bars.Row) bars.Row {
	if !bars.HaveLinks() {
		r.Skipped = "shaped links need Linux and root"
	}
	return r
}
