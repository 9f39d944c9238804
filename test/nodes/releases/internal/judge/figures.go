package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// Figures sums up the run of a cell.
type Figures struct {
	// Processed and Failed count the application's messages, and Unanswered the visitors' calls, messages and streams that
	// have failed before their own Shutdown.
	Processed, Failed, Unanswered int
	BystanderGap, NeighborGap     time.Duration
	// Terminated and Shutdown count from the start of the hub's Shutdown.
	Terminated, Shutdown time.Duration
	// ShutdownErrors is 1 if that Shutdown returned an error, or should have since it lost a message.
	ShutdownErrors int
	Warnings       int
}

// Measure returns the figures of a cell's run.
func Measure(h *history.History) Figures { return measure(h, nil) }

// MeasureBetweenOutages is Measure without the times in which a node is cut off or dials again. Its pauses between attempts are random,
// so those differ by seconds from run to run. The other checks bound them.
func MeasureBetweenOutages(p *program.Program, h *history.History) Figures {
	r := &run{Program: p, h: h}
	ignored := append(r.unaware(program.Bystander), r.unaware(program.Troubled)...)
	for _, n := range h.Nodes {
		if n.Back != 0 {
			ignored = append(ignored, span{n.Back, n.Back + redial})
		}
	}
	return measure(h, ignored)
}

func measure(h *history.History, ignored []span) Figures {
	f := Figures{BystanderGap: longest(gaps(h, program.Bystander), ignored), NeighborGap: longest(gaps(h, program.Neighbor), ignored)}
	for _, m := range h.Messages {
		switch {
		case m.From == program.Bystander && overlaps(ignored, span{m.Offered, m.Offered}):
		case program.IsVisitor(m.From) && m.Op != program.Put && m.Failed != 0 && m.Failed < cmp.Or(h.Nodes[m.From].Leaving, never):
			f.Unanswered++
		case program.IsVisitor(m.From) || program.IsVisitor(m.To):
		case m.Failed != 0:
			f.Failed++
		case m.Done != 0:
			f.Processed++
		}
	}
	if hub := h.Nodes[program.Hub]; hub.Leaving != 0 {
		f.Terminated = span{hub.Leaving, cmp.Or(h.Nodes[program.Bystander].Terminated, h.End)}.without(ignored)
		f.Shutdown = span{hub.Leaving, cmp.Or(hub.Gone, h.End)}.without(ignored)
		if hub.Error != "" || losesInShutdown(h, program.Hub) {
			f.ShutdownErrors = 1
		}
	}
	for _, n := range h.Nodes {
		f.Warnings += len(n.Warnings)
	}
	return f
}

// losesInShutdown reports whether a node lost one of its one-way messages while it shut down.
func losesInShutdown(h *history.History, node int) bool {
	during := span{h.Nodes[node].Leaving, cmp.Or(h.Nodes[node].Gone, h.End)}
	return slices.ContainsFunc(h.Messages, func(m history.Message) bool {
		return m.From == node && m.Op == program.Post && during.contains(m.Failed)
	})
}

func longest(spans, ignored []span) (d time.Duration) {
	for _, s := range spans {
		d = max(d, s.without(ignored))
	}
	return d
}

// Heading names the columns of Figures.String. Times are in seconds.
const Heading = "processed failed unanswered bystander-gap neighbor-gap Terminated Shutdown errors warnings"

func (f Figures) String() string {
	return fmt.Sprintf("%9d %6d %10d %13.1f %12.1f %10.1f %8.1f %6d %8d", f.Processed, f.Failed, f.Unanswered, f.BystanderGap.Seconds(),
		f.NeighborGap.Seconds(), f.Terminated.Seconds(), f.Shutdown.Seconds(), f.ShutdownErrors, f.Warnings)
}

// Figure is the name of a column.
type Figure string

// The figures, as in Heading.
const (
	Processed    Figure = "processed"
	Failed       Figure = "failed"
	Unanswered   Figure = "unanswered"
	BystanderGap Figure = "bystander-gap"
	NeighborGap  Figure = "neighbor-gap"
	Terminated   Figure = "Terminated"
	Shutdown     Figure = "Shutdown"
	Errors       Figure = "errors"
	Warnings     Figure = "warnings"
)

// Difference is a figure that is worse in one run than in another. Times are in seconds.
type Difference struct {
	Figure  Figure
	Is, Was float64
}

func (d Difference) String() string { return fmt.Sprintf("%s %.7g (was %.7g)", d.Figure, d.Is, d.Was) }

// WorseThan lists the figures that are worse than another release's, by more than runs of one release vary.
func (f Figures) WorseThan(other Figures) (list []Difference) {
	const tenth = time.Second / 10
	count := func(figure Figure, ours, theirs int, worse bool) {
		if worse {
			list = append(list, Difference{figure, float64(ours), float64(theirs)})
		}
	}
	duration := func(figure Figure, ours, theirs time.Duration) {
		if ours > theirs*11/10+prompt {
			list = append(list, Difference{figure, ours.Round(tenth).Seconds(), theirs.Round(tenth).Seconds()})
		}
	}
	count(Processed, f.Processed, other.Processed, f.Processed < other.Processed*9/10)
	count(Failed, f.Failed, other.Failed, f.Failed > (other.Failed*11+5)/10) // a tenth more, rounded
	count(Unanswered, f.Unanswered, other.Unanswered, f.Unanswered > other.Unanswered)
	duration(BystanderGap, f.BystanderGap, other.BystanderGap)
	duration(NeighborGap, f.NeighborGap, other.NeighborGap)
	duration(Terminated, f.Terminated, other.Terminated)
	duration(Shutdown, f.Shutdown, other.Shutdown)
	count(Errors, f.ShutdownErrors, other.ShutdownErrors, f.ShutdownErrors > other.ShutdownErrors)
	count(Warnings, f.Warnings, other.Warnings, f.Warnings > 2*other.Warnings)
	return list
}

// Sameness checks that some run of a cell with a past has the figures of some run without one (principle 1).
func Sameness(with, without []Figures) []Finding {
	for _, a := range with {
		for _, b := range without {
			if a.WorseThan(b) == nil && b.WorseThan(a) == nil {
				return nil
			}
		}
	}
	a, b := with[0], without[0]
	return []Finding{{Remembers, fmt.Sprintf("worse with its past: %q; worse without: %q", a.WorseThan(b), b.WorseThan(a))}}
}
