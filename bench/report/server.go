package main

import (
	"slices"
	"time"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

// The loads of a server that has many clients and mixed traffic.
var (
	behind  = cell.Spec{Load: cell.Request, Size: 64, Callers: 16, Pause: 15 * time.Millisecond, Rails: 2, Mbit: 1000}
	chatter = cell.Spec{Load: cell.Request, Size: 200, Callers: 64, Clients: 64, Pause: 200 * time.Millisecond, Rails: 2}
	fanIn4K = cell.Spec{Load: cell.Get, Size: 4 << 10, Callers: 256, Clients: 64, Rails: 2}
	fanIn1M = cell.Spec{Load: cell.Get, Size: 1 << 20, Callers: 32, Clients: 32, Rails: 2}
	call    = cell.Spec{Load: cell.Call, Size: 200, Callers: 64, Rails: 2}
)

func serverRows() []bars.Row {
	local := bars.With(put4M, func(s *cell.Spec) { s.Local = true })
	deadline := bars.With(call, func(s *cell.Spec) { s.Deadline = 5 * time.Second })
	return slices.Concat(
		behindRows("", "4 MiB puts", "", 4<<20),
		behindRows(", gets", "", cell.Get, 4<<20),
		behindRows(", stream", "a stream", cell.Copy, 32<<10),
		behindRows(", 1 MiB messages", "", cell.Messages, 1<<20),
		behindRows(", 32 KiB messages", "a flood of 32 kB messages", cell.Messages, 32_000),
		[]bars.Row{
			row("chatter", chatter, bars.PerCPU, bars.AtLeast(0.3, raw, chatter).Aiming(0.7).
				Published("CPU efficiency of 64 peers at 5 requests a second", ownSocket)),
			row("fanin4k x64", fanIn4K, bars.Rate, bars.AtLeast(0.6, raw, fanIn4K).Aiming(1).
				Published("`Get`, 4 KiB, 64 peers with 4 callers", "a multiplexer for each")),
			row("fanin1m x32", fanIn1M, bars.Bandwidth, bars.Figure(raw, fanIn1M)),
			row("call x64", call, bars.Rate,
				bars.Figure(proto, call).Published("`Ask`, 200 B, 64 callers, with `actors.Mailbox`", remote),
				bars.AtLeast(1.4, rpc, call).Aiming(2)),
			row("deadline x64", deadline, bars.Rate, bars.Figure(proto, call), bars.Figure(ours, call)),
			row("local4m", local, bars.Bandwidth, bars.AtLeast(1.9, raw, local).Aiming(3).
				Published("`Put`, 4 MiB, over shared memory", "a Unix socket")),
		})
}

// behindRows compares requests that share the rails with bulk traffic, and ones on TCP connections of their own. If the bulk has a
// description, the requests' p99 is published.
func behindRows(suffix, description string, bulk cell.Load, size int64) []bars.Row {
	shared := bars.With(behind, func(s *cell.Spec) { s.Bulk, s.Beside = bulk, size })
	ownTCP := bars.With(shared, func(s *cell.Spec) { s.OwnTCP = true })
	p99 := bars.AtMost(1.25, ours, ownTCP).Aiming(0.67)
	if description != "" {
		p99 = p99.Published("p99 of requests beside "+description+", two links of 1 Gbit/s", ownSocket)
	}
	return []bars.Row{
		needsLinks(row("behind1g"+suffix+", p99", shared, bars.P99, p99)),
		needsLinks(row("beside1g"+suffix, shared, bars.Beside, bars.AtLeast(0.95, ours, ownTCP).Aiming(1))),
	}
}

func needsLinks(r bars.Row) bars.Row {
	if !bars.HaveLinks() {
		r.Skipped = "shaped links need Linux and root"
	}
	return r
}
