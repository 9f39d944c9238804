package main

import (
	"fmt"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

func copies(streams int) cell.Spec {
	return cell.Spec{Load: cell.Copy, Size: 32 << 10, Callers: streams, Rails: 2}
}

// streamRows fill the table in the guide to streams.
func streamRows() []bars.Row {
	compare := func(streams int, label string, tcp bars.Bar) bars.Row {
		s := copies(streams)
		tcp.Against = side(raw, s)
		return row(fmt.Sprint("copy x", streams), s, bars.Bandwidth,
			tcp.InTable("streams", label, ownSocket), bars.Figure(yamux, s).InTable("streams", label, "yamux"))
	}
	return []bars.Row{
		compare(1, "1 stream", byProcessor(0.85, 1.2)),
		compare(8, "8 streams", byProcessor(0.8, 1)),
		compare(512, "512 streams", byProcessor(0.5, 0.9)),
	}
}
