package main

import (
	"fmt"
	"maps"
	"slices"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

// Names of contenders: of their programs, too.
const (
	ours      = "rails"
	raw       = "raw"
	proto     = "proto"
	hollywood = "hollywood"
	grpc      = "grpc"
	nats      = "nats"
	rpc       = "rpc"
	yamux     = "yamux"
)

// Loads that several rows use.
var (
	put4M     = cell.Spec{Load: cell.Put, Size: 4 << 20, Window: 8, Rails: 1}
	put64K    = cell.Spec{Load: cell.Put, Size: 64 << 10, Window: 16, Rails: 1}
	get4M     = cell.Spec{Load: cell.Get, Size: 4 << 20, Window: 8, Rails: 1}
	putSmall  = cell.Spec{Load: cell.Put, Size: 8, Window: 256, Rails: 1}
	putSingle = cell.Spec{Load: cell.Put, Size: 8, Window: 1, Rails: 1}
	ping64    = cell.Spec{Load: cell.Ping, Size: 64, Rails: 1}
	small     = cell.Spec{Load: cell.Messages, Size: 64, Window: 8192, Senders: 8, Rails: 1}
	kilo      = cell.Spec{Load: cell.Messages, Size: 1 << 10, Window: 8192, Senders: 8, Rails: 1}
	mega      = cell.Spec{Load: cell.Messages, Size: 1 << 20, Window: 4, Senders: 8, Rails: 1}
)

// applicationLoad is a load of package app, with a bar for each number of callers that is measured.
type applicationLoad struct {
	name    string
	load    cell.Load
	size    int64
	against string
	bars    map[int]bars.Bar
}

// What users are told about the other side.
const (
	remote      = "protoactor's remote"
	multiplexer = "a hand-written multiplexer"
	ownSocket   = "a TCP connection for each"
	rawSocket   = "a raw socket"
)

func floor(limit, aim float64) bars.Bar { return bars.Bar{Limit: limit, Aim: aim} }

// byProcessor is floor for a ratio that is lower on Intel's processors than on AMD's.
func byProcessor(limit, aim float64) bars.Bar { return floor(limit, aim).DependingOnProcessor() }

var figure bars.Bar

var applicationLoads = []applicationLoad{
	{"ask", cell.Ask, 200, proto, map[int]bars.Bar{
		1: figure, 8: figure,
		64:  figure.Published("`RequestFuture`, 200 B, 64 callers, 10,000 actors", remote),
		512: floor(1.2, 1.5).Published("`RequestFuture`, 200 B, 512 callers, 10,000 actors", remote),
	}},
	{"spray", cell.Spray, 200, proto, map[int]bars.Bar{
		8: floor(1.3, 2.5), 512: figure,
	}},
	{"one", cell.One, 200, proto, map[int]bars.Bar{
		8: figure.Published("`Send`, 200 B, 8 senders, one actor each", remote), 512: figure,
	}},
	{"put4k", cell.Put, 4 << 10, raw, map[int]bars.Bar{
		1: figure, 2: floor(1, 1.3), 4: floor(1, 1.3), 16: floor(1, 1.3), 64: floor(1.15, 2), 512: figure,
		8: floor(1, 1.3).Published("`Put`, 4 KiB, 8 callers", multiplexer),
	}},
	{"get4k", cell.Get, 4 << 10, raw, map[int]bars.Bar{
		1: figure, 2: byProcessor(0.9, 1.3), 4: byProcessor(0.9, 1.3), 16: byProcessor(0.9, 1.3), 64: floor(0.9, 2), 512: figure,
		8: byProcessor(0.9, 1.3).Published("`Get`, 4 KiB, 8 callers", multiplexer),
	}},
	{"put8", cell.Put, 8, raw, map[int]bars.Bar{64: floor(1.4, 3)}},
}

func (l applicationLoad) spec(callers int) cell.Spec {
	return cell.Spec{Load: l.load, Size: l.size, Callers: callers, Rails: 2}
}

func (l applicationLoad) row(part string, bar bars.Bar) bars.Row {
	s := bar.Against.Spec
	r := row(fmt.Sprintf("%s x%d", l.name, s.Callers), s, bars.Rate, bar)
	r.Part = part
	return r
}

func rows() []bars.Row {
	return slices.Concat(applicationRows(), part("application", loneCallerRows()), part("streams", streamRows()),
		part("reference", referenceRows()), part("server", serverRows()), part("transport", transportRows()),
		part("pieces", pieceRows()), part("tls", tlsRows()), part("perf", perfRows()), part("figures", figureRows()),
		part("wide", wideRows()), part("peers", peerRows()))
}

func applicationRows() (list []bars.Row) {
	for _, l := range applicationLoads {
		for _, n := range slices.Sorted(maps.Keys(l.bars)) {
			bar, part := l.bars[n], "application"
			bar.Against = side(l.against, l.spec(n))
			if bar.Limit == 0 {
				part = "callers"
			}
			list = append(list, l.row(part, bar))
		}
	}
	return list
}

func loneCallerRows() []bars.Row {
	const label = "mean round trip of a lone `Ask`, 200 B, with `actors.Mailbox`"
	oneCPU := func(s *cell.Spec) { s.OneCPU = true }
	get, lone := cell.Spec{Load: cell.Get, Size: 4 << 10, Callers: 1, Rails: 2}, cell.Spec{Load: cell.Call, Size: 200, Callers: 1, Rails: 2}
	get, confined := bars.With(get, oneCPU), bars.With(lone, oneCPU)
	return []bars.Row{
		row("get4k x1, one CPU", get, bars.Rate, bars.AtLeast(0.7, raw, get).
			Published("`Get`, 4 KiB, one caller, both processes on one CPU", multiplexer)),
		row("call x1, one CPU", confined, bars.Rate, bars.AtLeast(0.6, rpc, confined)),
		row("call x1", lone, bars.Each,
			bars.Figure(proto, lone).Published(label, remote),
			bars.Figure(rpc, lone).Published(label, "net/rpc")),
	}
}

// referenceRows watch what each message and call costs beyond its transport.
func referenceRows() []bars.Row {
	compare := func(load string, s cell.Spec) bars.Row {
		return row(load+", "+bars.Reference, s, bars.Rate, bars.AtLeast(0.9, bars.Reference, s))
	}
	return []bars.Row{
		compare("spray x8", cell.Spec{Load: cell.Spray, Size: 200, Callers: 8, Rails: 2}),
		compare("call x64", call),
		compare("ask x64", cell.Spec{Load: cell.Ask, Size: 200, Callers: 64, Rails: 2}),
	}
}

// regressionRows compare Railyard's side of each row with the baseline. They allow for the 10 % by which two runs of one program differ.
func regressionRows() (list []bars.Row) {
	for _, r := range rows() {
		same := func(earlier bars.Row) bool { return earlier.Load == r.Load }
		if r.Ours.Contender != ours || r.Part == "reference" || slices.ContainsFunc(list, same) {
			continue
		}
		bar := bars.AtLeast(0.9, bars.Baseline, r.Ours.Spec)
		if r.Metric.Cost {
			bar = bars.AtMost(1.1, bars.Baseline, r.Ours.Spec)
		}
		r.Bars, r.Others = []bars.Bar{bar.Aiming(1)}, nil
		list = append(list, r)
	}
	return append(list, part("lone", loneRows())...)
}

func transportRows() []bars.Row {
	const inPlaceLabel = "`Put`, 4 MiB, to the same bytes, one rail"
	checksums := bars.With(put4M, func(s *cell.Spec) { s.Checksums = true })
	inPlace := bars.With(put4M, func(s *cell.Spec) { s.InPlace = true })
	return []bars.Row{
		row("put 4 MiB", put4M, bars.Bandwidth,
			bars.Figure(raw, put4M).Published("`Put`, 4 MiB, 8 in flight, one rail", rawSocket)),
		row("put 4 MiB, CPU per GB", put4M, bars.CPU, bars.Figure(raw, put4M)),
		row("get 4 MiB", get4M, bars.Bandwidth, bars.AtLeast(0.9, raw, put4M).Aiming(1).
			Published("`Get`, 4 MiB, 8 in flight, one rail", rawSocket)),
		row("get 4 MiB, checksums", bars.With(get4M, func(s *cell.Spec) { s.Checksums = true }), bars.Bandwidth,
			bars.Figure(raw, checksums).
				Published("`Get`, 4 MiB, 8 in flight, one rail, with checksums", "a raw socket with the same checksums")),
		row("put 4 MiB, checksums", checksums, bars.Bandwidth, bars.Figure(raw, checksums)),
		needsUCX(row("put 4 MiB, UCX", inPlace, bars.Bandwidth,
			bars.AtLeast(4, bars.UCXErrors, inPlace).DependingOnProcessor().
				Lead(inPlaceLabel, "UCX over TCP with error handling"),
			bars.Figure(bars.UCX, inPlace).Lead(inPlaceLabel, "UCX over TCP without error handling"))),
		row("ping 64 B", ping64, bars.Median, bars.Figure(proto, ping64)),
		row("messages 1 MiB", mega, bars.Bandwidth, bars.AtLeast(3, proto, mega).Published("`Send`, 1 MiB, 8 senders, one rail", remote)),
	}
}

// perfRows compare `railyard perf` with this report. Each slot of its --window is a caller.
func perfRows() []bars.Row {
	compare := func(load string, s cell.Spec, m bars.Metric) bars.Row {
		return bars.Row{Load: load, Ours: side(bars.Perf, s), Metric: m, Bars: []bars.Bar{bars.Figure(ours, s)}}
	}
	return []bars.Row{
		compare("perf put-bw 4 MiB", put4M, bars.Bandwidth),
		compare("perf put-bw 8 B x256", cell.Spec{Load: cell.Put, Size: 8, Callers: 256, Rails: 1}, bars.Rate),
		compare("perf msg-rate", small, bars.Rate),
	}
}

func figureRows() []bars.Row {
	single := bars.With(ping64, func(s *cell.Spec) { s.Procs = 1 })
	busy := bars.With(ping64, func(s *cell.Spec) { s.Beside = put4M.Size })
	all := func(load string, s cell.Spec, m bars.Metric) bars.Row {
		r := row(load, s, m, bars.Figure(proto, s))
		r.Others = others(s)
		return r
	}
	return []bars.Row{
		row("put 4 MiB, 2 rails", bars.With(put4M, func(s *cell.Spec) { s.Rails = 2 }), bars.Bandwidth, bars.Figure(ours, put4M)),
		row("put 4 MiB, 4 rails", bars.With(put4M, func(s *cell.Spec) { s.Rails = 4 }), bars.Bandwidth, bars.Figure(ours, put4M)),
		row("put 64 KiB", put64K, bars.Bandwidth, bars.Figure(raw, put64K)),
		row("put 8 B, latency", putSingle, bars.Median, bars.Figure(raw, ping64)),
		row("put 8 B, latency, no polling", bars.With(putSingle, func(s *cell.Spec) { s.Parked = true }),
			bars.Median, bars.Figure(raw, ping64)),
		row("put 8 B, pipelined", putSmall, bars.Rate, bars.Figure(raw, small)),
		needsUCX(row("put 8 B, pipelined, UCX", putSmall, bars.Rate,
			bars.Figure(bars.UCXErrors, putSmall), bars.Figure(bars.UCX, putSmall))),
		row("ping 64 B, one CPU", single, bars.Median, bars.Figure(raw, single)),
		row("ping 64 B behind puts, p99", busy, bars.P99, bars.Figure(ours, ping64)),
		row("puts beside pings", busy, bars.Beside, bars.Bar{Against: side(ours, put4M), Theirs: &bars.Bandwidth}),
		all("ping 64 B, all", ping64, bars.Median),
		smallMessagesRow(),
		all("messages 1 KiB, all", kilo, bars.Rate),
		all("messages 1 MiB, all", mega, bars.Bandwidth),
	}
}

// smallMessagesRow has a bar against each of the two fastest frameworks.
func smallMessagesRow() bars.Row {
	const label = "`Node.Send`, 64 B, 8 senders, one rail"
	r := row("messages 64 B, all", small, bars.Rate,
		bars.AtLeast(1, nats, small).Aiming(1.5).
			Published(label, "NATS, with its broker in the receiver"),
		bars.AtLeast(1, hollywood, small).Aiming(1.5).Published(label, "Hollywood"))
	r.Others = []bars.Side{side(proto, small), side(raw, small), side(grpc, small)}
	return r
}

func row(load string, s cell.Spec, m bars.Metric, against ...bars.Bar) bars.Row {
	return bars.Row{Load: load, Ours: side(ours, s), Metric: m, Bars: against}
}

func part(name string, list []bars.Row) []bars.Row {
	for i := range list {
		list[i].Part = name
	}
	return list
}

func needsUCX(r bars.Row) bars.Row {
	if !cell.HaveUCX() {
		r.Skipped = "ucx_perftest is not on PATH"
	}
	return r
}

func side(contender string, s cell.Spec) bars.Side { return bars.Side{Contender: contender, Spec: s} }

// others are those that no bar is against.
func others(s cell.Spec) []bars.Side {
	return []bars.Side{side(raw, s), side(hollywood, s), side(grpc, s), side(nats, s)}
}
