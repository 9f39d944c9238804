package main

import (
	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

func withTLS(s cell.Spec) cell.Spec {
	s.TLS = true
	return s
}

// pieceRows fill the table of scattered pieces.
func pieceRows() []bars.Row {
	const count = 4096
	vector := func(load cell.Load, size int64) cell.Spec {
		return cell.Spec{Load: load, Size: count * size, Pieces: count, Callers: 2, Rails: 2}
	}
	compare := func(name, label string, s cell.Spec, bar bars.Bar) bars.Row {
		bar.Against = side(raw, s)
		return row(name, s, bars.Bandwidth, bar.InTable("pieces", label, "buffered sockets"))
	}
	return []bars.Row{
		compare("putv256", "`PutV`, pieces of 256 B", vector(cell.Put, 256), figure),
		compare("putv1k", "`PutV`, pieces of 1 KiB", vector(cell.Put, 1<<10), floor(0.5, 1)),
		compare("putv4k", "`PutV`, pieces of 4 KiB", vector(cell.Put, 4<<10), figure),
		compare("getv256", "`GetV`, pieces of 256 B", vector(cell.Get, 256), floor(0.3, 0.8)),
		compare("getv4k", "`GetV`, pieces of 4 KiB", vector(cell.Get, 4<<10), floor(0.8, 1.1)),
		compare("tls-putv4k", "`PutV`, pieces of 4 KiB, both sides with TLS", withTLS(vector(cell.Put, 4<<10)), floor(0.9, 1.2)),
	}
}

// tlsRows fill the table of loads with TLS.
func tlsRows() []bars.Row {
	compare := func(name, label string, s cell.Spec, m bars.Metric, contender, against string) bars.Row {
		s = withTLS(s)
		return row(name, s, m, bars.Figure(contender, s).InTable("tls", label, against))
	}
	pages := cell.Spec{Load: cell.Put, Size: 4 << 10, Callers: 64, Rails: 2}
	return []bars.Row{
		compare("tls-call", "`Ask`, 200 B, 64 callers, with `actors.Mailbox`", call, bars.Rate, rpc, "net/rpc"),
		compare("tls-put4k", "`Put`, 4 KiB, 64 callers", pages, bars.Rate, raw, multiplexer),
		compare("put 4 MiB, TLS", "`Put`, 4 MiB, 8 in flight, one rail", put4M, bars.Bandwidth, raw, "one connection"),
		compare("tls-copy", "one stream, in writes of 32 KiB", copies(1), bars.Bandwidth, raw, "one connection"),
	}
}
