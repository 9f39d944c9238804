package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"railyard/snapshot"
)

// name returns a peer's name, or its address if that is not known.
func (f *Frame) name(address string) string {
	for i := range f.Node.Endpoints {
		if e := &f.Node.Endpoints[i]; e.Peer == address {
			return e.Name
		}
	}
	return cmp.Or(f.Node.PastNames[address], address)
}

// problems draws the node's overall state.
func (d *drawing) problems(list []snapshot.Problem) {
	if d.Height > 0 {
		list = list[:min(len(list), max(d.Height/8, 1))]
	}
	for _, p := range list {
		style := yellow
		if p.Critical {
			style = red
		}
		d.styled(style, "! "+p.Text)
	}
}

// section is a heading and its rows.
type section struct {
	heading string
	rows    []string
	// optional marks a section that also has rows when all is well. Such sections come last, and are left out if there is no room.
	optional bool
}

// sections draws those that have rows. They share the lines that are left above the first few rails.
func (d *drawing) sections(list []section) {
	const forRails = 5
	list = slices.DeleteFunc(list, func(s section) bool { return len(s.rows) == 0 })
	for d.Height > 0 && len(list) > 0 && list[len(list)-1].optional && 2*len(list) > d.Height-len(d.lines)-forRails {
		list = list[:len(list)-1]
	}
	for i, s := range list {
		if d.Height > 0 {
			share := min((d.Height-len(d.lines)-forRails)/(len(list)-i)-1, d.Height/6)
			s.rows = s.rows[:min(len(s.rows), max(share, 1))]
		}
		d.styled(head, pad(s.heading, d.Width, true))
		for _, row := range s.rows {
			d.styled(plain, row)
		}
	}
}

// actors returns the worst backlogs, losses, overloads and restarts.
func (d *drawing) actors(f *Frame) (list []section) {
	a := &f.Node.Actors
	width := min(max(d.Width-64, 16), 40)
	id := func(text string) string {
		if grain, ok := strings.CutPrefix(text, "partition-activator/"); ok && len(text) > width { // all grains have that parent
			text = "…/" + grain
		}
		return pad(clip(text, width), width, true)
	}
	const backlogRow = "%s %8s %8s %7s %6s %6s  %s"
	var rows []string
	for _, b := range a.Backlogs {
		var senders []string
		for _, s := range b.Senders {
			senders = append(senders, fmt.Sprintf("%s (%s)", f.name(s.Peer), count(float64(s.Messages))))
		}
		rows = append(rows, fmt.Sprintf(backlogRow, id(b.Actor), count(float64(b.Messages)), size(b.Bytes), span(b.Age),
			count(b.ArrivalRate), count(b.ProcessingRate), strings.Join(senders, ", ")))
	}
	heading := fmt.Sprintf(backlogRow, id("ACTOR"), "BACKLOG", "MEMORY", "OLDEST", "IN/S", "DONE/S", "FED BY")
	list = append(list, section{heading: heading, rows: rows})

	const incidentRow = "%s %8s %8s  %s"
	rows = nil
	for _, l := range a.Losses {
		direction := "to"
		if l.Inbound {
			direction = "from"
		}
		rows = append(rows, fmt.Sprintf(incidentRow, id(l.Actor), count(float64(l.Count)), l.Last.Format("15:04:05"),
			fmt.Sprintf("%s, %s %s  %s", l.Cause, direction, f.name(l.Peer), l.Error)))
	}
	list = append(list, section{heading: fmt.Sprintf(incidentRow, id("ACTOR"), "LOST", "LAST", "CAUSE"), rows: rows})

	rows = nil
	for _, o := range a.Overloads {
		rows = append(rows, fmt.Sprintf(incidentRow, id(o.Actor), count(float64(o.Count)), o.Last.Format("15:04:05"), "overloaded"))
	}
	list = append(list, section{heading: fmt.Sprintf(incidentRow, id("ACTOR"), "REFUSED", "LAST", "CAUSE"), rows: rows})

	rows = nil
	for _, r := range a.Restarts {
		rows = append(rows, fmt.Sprintf(incidentRow, id(r.Actor), count(float64(r.Count)), r.Last.Format("15:04:05"), r.Reason))
	}
	return append(list, section{heading: fmt.Sprintf(incidentRow, id("ACTOR"), "RESTARTS", "LAST", "REASON"), rows: rows})
}

// calls returns the peers that have had the slowest calls lately, and where each one's slowest call spent its time.
func calls(f *Frame) section {
	peers := slices.DeleteFunc(slices.Clone(f.Node.Endpoints), func(e snapshot.Endpoint) bool { return e.Calls.Slowest.Cause == "" })
	slices.SortStableFunc(peers, func(a, b snapshot.Endpoint) int {
		return cmp.Compare(b.Calls.Slowest.Parts.Total(), a.Calls.Slowest.Parts.Total())
	})
	peers = peers[:min(len(peers), 5)]
	const row = "%s %7s %7s %7s %7s %7s  %-7s %s"
	var rows []string
	for i := range peers {
		c, median := &peers[i].Calls, "-"
		p := c.Slowest.Parts
		if p50, ok := c.Recent.Quantile(0.5); ok {
			median = span(min(p50, p.Total())) // a quantile is the end of its bucket
		}
		rows = append(rows, fmt.Sprintf(row, pad(clip(peers[i].Name, f.peerWidth), f.peerWidth, true), median, span(p.Total()),
			span(p.Credit), span(p.Network), span(p.Target), c.Slowest.Cause, c.Slowest.Actor))
	}
	heading := pad("CALLS TO", f.peerWidth, true)
	return section{heading: fmt.Sprintf(row, heading, "P50", "SLOWEST", "CREDIT", "NETWORK", "TARGET", "CAUSE", "ACTOR"), rows: rows}
}
