package top

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"railyard/internal/base/escape"
	"railyard/rail"
	"railyard/snapshot"
)

// Screen is where a frame goes.
type Screen struct {
	Width, Height int // columns and lines; a height of 0 has no end
	Color         bool
	Unclipped     bool   // lines may exceed Width, as in a file
	Scroll        int    // rails that are above the screen
	Status        string // in place of "live": what is wrong
	Stale         bool   // the frame is old
}

// The styles, as terminals know them.
const (
	plain  = ""
	bold   = "1"
	dim    = "2"
	red    = "31"
	green  = "32"
	yellow = "33"
	head   = "7"
)

// column is one of the table of rails.
type column struct {
	name  string
	width int
	left  bool
	from  int // the least width of a screen that has it
	cell  func(l *railLine) string
}

var columns = []column{
	{"PEER", nameWidth, true, 0, func(l *railLine) string { return l.name }},
	{"RAIL", 4, false, 0, func(l *railLine) string { return fmt.Sprint(l.ID) }},
	{"STATE", 10, true, 0, (*railLine).condition},
	{"OUT", 9, false, 0, func(l *railLine) string { return rate(l.out) }},
	{"IN", 9, false, 0, func(l *railLine) string { return rate(l.in) }},
	{"RTT", 7, false, 0, func(l *railLine) string { return span(time.Duration(l.RoundTrip) * time.Microsecond) }},
	{"UNACKED", 8, false, 0, func(l *railLine) string { return size(l.InFlight) }},
	{"LOSS", 4, false, 80, func(l *railLine) string { return percent(l.Loss) }},
	{"CAPACITY", 9, false, 110, func(l *railLine) string { return rate(l.Rate) }},
	{"WEIGHT", 6, false, 110, func(l *railLine) string { return fmt.Sprintf("%.0f%%", 100*l.Weight) }},
	{"FAILS", 5, false, 80, func(l *railLine) string { return fmt.Sprint(l.Restarts) }},
	{"GEN", 5, false, 110, func(l *railLine) string { return fmt.Sprint(l.Generation) }},
	{"SINCE", 7, false, 120, func(l *railLine) string { return span(time.Duration(l.Since) * time.Millisecond) }},
	{"TREND", trendLength, true, 155, func(l *railLine) string { return trend(l.trend) }},
	{"LOCAL", 21, true, 185, func(l *railLine) string { return l.Local }},
	{"REMOTE", 21, true, 135, func(l *railLine) string { return l.Remote }},
	{"CAUSE", 0, true, 200, func(l *railLine) string { return cmp.Or(l.Reason, l.DegradedReason) }},
}

// Lines draws a frame: exactly Height lines, none of them wider than the screen unless that is Unclipped.
func Lines(f *Frame, s Screen) []string {
	d := &drawing{Screen: s, peerWidth: f.peerWidth}
	d.top(f)
	d.sections(append(d.actors(f), calls(f), outcomes(f), members(f.Node), grains(f.Node.Grains)))
	below := d.below(f)
	d.table(f, len(below)+1)
	for _, l := range below {
		d.styled(l.style, l.text)
	}
	if s.Height > 0 {
		for len(d.lines) < s.Height-1 {
			d.styled(plain, "")
		}
		d.lines = d.lines[:s.Height-1]
		d.styled(dim, "q quit   up/down/pgup/pgdn scroll   space pause")
	}
	return d.lines
}

// drawing is lines in the making.
type drawing struct {
	Screen
	lines     []string
	peerWidth int
}

type styledLine struct{ style, text string }

// styled adds a line in one style, which is dim if the frame is old.
func (d *drawing) styled(style, text string) {
	if d.Stale {
		style = dim
	}
	d.add(style, text)
}

func (d *drawing) add(style, text string) {
	text = escape.Text(text)
	if !d.Unclipped {
		text = clip(text, d.Width)
	}
	if d.Color && style != plain && text != "" {
		text = "\x1b[" + style + "m" + text + "\x1b[0m"
	}
	d.lines = append(d.lines, strings.TrimRight(text, " "))
}

func noDataSince(n *snapshot.Node) string { return "NO DATA since " + n.At.Format("Jan _2 15:04:05") }

// status draws the line that says whether the frame is current.
func (d *drawing) status(f *Frame) {
	n := f.Node
	if d.Stale {
		d.add(head+";"+red, noDataSince(n)+": "+cmp.Or(d.Status, "the node does not answer; retrying"))
		return
	}
	status, style := "live", green
	if d.Status != "" {
		status, style = d.Status, red
	}
	well, all := f.working()
	d.add(style, fmt.Sprintf("%s  %s  peers %d  rails up %d/%d  regions %d", n.At.Format("15:04:05"), status,
		len(n.Endpoints), well, all, n.Regions.Live))
}

func (d *drawing) top(f *Frame) {
	n := f.Node
	d.styled(bold, fmt.Sprintf("railyard %s  %s  up %s  version %s", n.Name, n.Address, span(f.uptime()), n.Version))
	d.status(f)
	d.problems(n.Problems)
	d.styled(plain, fmt.Sprintf("out %s  in %s  messages out %s/s in %s/s  ops %s/s  pending %d", rate(f.out), rate(f.in),
		count(f.sent), count(f.received), count(f.operations), f.open()))
	times := make([]string, 0, 4)
	for _, t := range []struct {
		name  string
		times snapshot.Times
	}{{"puts", f.puts}, {"gets", f.gets}, {"acks", f.messages}, {"calls", n.Calls.Recent}} {
		p50, ok := t.times.Quantile(0.5)
		p99, _ := t.times.Quantile(0.99)
		if slowest := n.Calls.Slowest.Parts.Total(); t.name == "calls" && slowest > 0 { // a quantile is the end of its bucket
			p50, p99 = min(p50, slowest), min(p99, slowest)
		}
		text := t.name + " -"
		if ok {
			text = fmt.Sprintf("%s %s / %s", t.name, span(p50), span(p99))
		}
		times = append(times, text)
	}
	d.styled(plain, "latency p50 / p99: "+strings.Join(times, ", "))
	d.memory(n.Memory)
	cluster := n.Cluster
	cluster.Members = max(cluster.Members, len(n.Members)) // a member without a quorum is not in its own view
	d.cluster(&cluster)
	d.redundancy(n.Endpoints)
	for _, line := range protocols(n.Endpoints) {
		d.styled(plain, line)
	}
	d.styled(plain, "")
}

// table draws the rails that there is room for.
func (d *drawing) table(f *Frame, reserved int) {
	var names strings.Builder
	for _, c := range d.columns() {
		names.WriteString(pad(c.name, c.width, c.left) + " ")
	}
	d.styled(head, pad(strings.TrimRight(names.String(), " "), d.Width, true))
	rows := f.rails[min(max(d.Scroll, 0), len(f.rails)):]
	hidden := 0
	if d.Height > 0 {
		room := max(1, d.Height-len(d.lines)-reserved-1)
		if len(rows) > room {
			hidden = len(rows) - room + 1
			rows = rows[:room-1]
		}
	}
	for i := range rows {
		d.row(&rows[i])
	}
	if hidden > 0 {
		d.styled(dim, fmt.Sprintf("… and %d more rails", hidden))
	}
}

// columns are those that fit.
func (d *drawing) columns() (list []column) {
	for _, c := range columns {
		if d.Width >= c.from || d.Unclipped && c.width == 0 {
			list = append(list, c)
		}
	}
	list[0].width = d.peerWidth
	return list
}

func (d *drawing) row(l *railLine) {
	style := plain
	switch l.State {
	case rail.Down:
		style = red
	case rail.Suspect, rail.Probation:
		style = yellow
	case rail.Connecting:
		style = dim
	case rail.Up:
		if l.Degraded != "" {
			style = yellow
		}
	}
	var b strings.Builder
	for _, c := range d.columns() {
		text := escape.Text(c.cell(l))
		if c.width > 0 {
			text = pad(clip(text, c.width), c.width, c.left)
		}
		b.WriteString(text + " ")
	}
	d.styled(style, strings.TrimRight(b.String(), " "))
}

// below are the failovers and the events: a third of the screen, or the newest ten of each.
func (d *drawing) below(f *Frame) []styledLine {
	room := 10
	if d.Height > 0 {
		room = min(max(2, d.Height/6), (d.Height-len(d.lines)-8)/2) // actors and a few rails come first
	}
	if room < 1 {
		return nil
	}
	list := []styledLine{{plain, ""}, {head, pad("FAILOVERS (newest first)", d.Width, true)}}
	for i := range min(room, len(f.Node.Failovers)) {
		o := &f.Node.Failovers[len(f.Node.Failovers)-1-i]
		gap, away, style := "stalled", "still down", red
		if o.GapMs != nil {
			gap = "stall " + span(milliseconds(*cmp.Or(o.StallMs, o.GapMs)))
		}
		switch {
		case o.OutageMs != nil:
			away, style = "down "+span(milliseconds(*o.OutageMs)), plain
		case o.Ended:
			away, style = "ended", plain
		}
		list = append(list, styledLine{style, fmt.Sprintf("%s rail %d to %s: %s, %s rerouted, %s: %s",
			o.At.Format("15:04:05"), o.Rail, f.name(o.Peer), gap, size(o.Rerouted), away, o.Cause)})
	}
	list = append(list, styledLine{head, pad("EVENTS (newest first)", d.Width, true)})
	for i := range min(room, len(f.Node.Events)) {
		e := &f.Node.Events[len(f.Node.Events)-1-i]
		text := e.At.Format("15:04:05") + " " + e.Kind
		if e.Peer != "" {
			text += " " + f.name(e.Peer)
		}
		if e.Generation > 0 {
			text += fmt.Sprintf(" rail %d", e.Rail)
		}
		if e.Cause != "" {
			text += ": " + e.Cause
		}
		list = append(list, styledLine{plain, text})
	}
	return list
}

// clip escapes a text first, because that may make it longer.
func clip(text string, width int) string {
	text = escape.Text(text)
	r := []rune(text)
	if len(r) <= width {
		return text
	}
	if width < 2 {
		return string(r[:max(width, 0)])
	}
	return string(r[:width-1]) + "…"
}

func pad(text string, width int, left bool) string {
	blanks := strings.Repeat(" ", max(0, width-len([]rune(text))))
	if left {
		return text + blanks
	}
	return blanks + text
}

// trend draws samples as bars, the highest of them full.
func trend(samples []float64) string {
	const bars = "▁▂▃▄▅▆▇█"
	highest := 0.0
	for _, v := range samples {
		highest = max(highest, v)
	}
	all := []rune(bars)
	var b strings.Builder
	for _, v := range samples {
		i := 0
		if highest > 0 {
			i = int(v / highest * float64(len(all)-1))
		}
		b.WriteRune(all[i])
	}
	return b.String()
}

// condition is the rail's state, unless a drain or a role says more.
func (l *railLine) condition() string {
	switch {
	case l.Drained:
		return "drained"
	case l.Degraded != "" && l.State == rail.Up:
		return string(l.Degraded)
	case l.Role == rail.Standby && (l.State == rail.Up || l.OutOfService):
		return "standby"
	case l.OutOfService:
		return "contact"
	}
	return l.State.String()
}

// percent renders a loss ratio in at most four columns.
func percent(ratio float64) string {
	if ratio < 0.0005 || ratio >= 0.0995 {
		return fmt.Sprintf("%.0f%%", 100*ratio)
	}
	return fmt.Sprintf("%.1f%%", 100*ratio)
}
