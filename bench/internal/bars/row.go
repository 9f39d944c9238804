package bars

import (
	"fmt"

	"railyard/bench/internal/cell"
)

// Side is one side of a ratio: a contender with a load.
type Side struct {
	Contender string // the name of its program, a folder below bench/
	Spec      cell.Spec
}

// Metric is what a row compares.
type Metric struct {
	Of     func(cell.Result) float64
	Format func(float64) string
	// Cost is set if less is better.
	Cost bool
}

// The metrics that rows have in common.
var (
	Bandwidth = Metric{Of: func(r cell.Result) float64 { return r.MBps }, Format: Megabytes}
	Rate      = Metric{Of: func(r cell.Result) float64 { return r.OpsPerS }, Format: perSecond}
	Beside    = Metric{Of: func(r cell.Result) float64 { return r.Beside }, Format: Megabytes}
	PerCPU    = Metric{Of: func(r cell.Result) float64 { return r.PerCPU }, Format: perCPUSecond}
	Median    = Metric{Of: func(r cell.Result) float64 { return r.P50 }, Format: micros, Cost: true}
	P99       = Metric{Of: func(r cell.Result) float64 { return r.P99 }, Format: micros, Cost: true}
	CPU       = Metric{Of: func(r cell.Result) float64 { return r.CPUPerGB }, Format: seconds, Cost: true}
	// Each is the mean time of a lone caller's operation.
	Each = Metric{Of: func(r cell.Result) float64 { return 1e6 / r.OpsPerS }, Format: micros, Cost: true}
)

// Bar is what a ratio must reach.
type Bar struct {
	Against Side    // nobody: the value itself is held against Limit, not a ratio
	Limit   float64 // 0: the ratio is only reported
	AtMost  bool    // the ratio must not be above Limit; else not below
	Aim     float64
	Theirs  *Metric // of Against, where that is not the row's
	Label   Label
	// ByProcessor is set if the ratio holds on some processors, and not on others.
	ByProcessor bool
}

// Label describes a comparison to users. One without a Load appears only in the full table.
type Label struct {
	Load, Against string
	Table         string // the topic of its table; "" is the summary
	Leads         bool
}

// Figure is a ratio that is reported without a limit.
func Figure(contender string, s cell.Spec) Bar { return Bar{Against: Side{contender, s}} }

// AtLeast is a bar from below.
func AtLeast(limit float64, contender string, s cell.Spec) Bar {
	return Bar{Against: Side{contender, s}, Limit: limit}
}

// AtMost is a bar from above.
func AtMost(limit float64, contender string, s cell.Spec) Bar {
	return Bar{Against: Side{contender, s}, Limit: limit, AtMost: true}
}

// Aiming says what would be better still.
func (b Bar) Aiming(at float64) Bar {
	b.Aim = at
	return b
}

// DependingOnProcessor sets ByProcessor.
func (b Bar) DependingOnProcessor() Bar {
	b.ByProcessor = true
	return b
}

// Published has the bar shown in the table for users, with these descriptions of the load and of the other side.
func (b Bar) Published(load, against string) Bar {
	b.Label = Label{Load: load, Against: against}
	return b
}

// InTable is like Published, but has the bar shown only in the table about one topic.
func (b Bar) InTable(topic, load, against string) Bar {
	b.Label = Label{Load: load, Against: against, Table: topic}
	return b
}

// Lead is like Published, and has the bar shown before the others.
func (b Bar) Lead(load, against string) Bar {
	b.Label = Label{Load: load, Against: against, Leads: true}
	return b
}

// String is as in the table: what the ratio must be.
func (b Bar) String() string {
	if b.Limit == 0 {
		return "-"
	}
	text := fmt.Sprintf(">= %g", b.Limit)
	if b.AtMost {
		text = fmt.Sprintf("<= %g", b.Limit)
	}
	if b.Aim > 0 {
		text += fmt.Sprintf(" (aim %g)", b.Aim)
	}
	if b.ByProcessor {
		text += ", depends on the processor"
	}
	return text
}

// Row is one load with its bars.
type Row struct {
	Load   string
	Ours   Side
	Metric Metric
	Bars   []Bar
	Others []Side // for comparison
	Part   string // selects it with --part
	// Skipped names an optional tool that is not installed. The row is listed without figures.
	Skipped string
}

// theirs is the metric of the other side.
func (r Row) theirs(b Bar) Metric {
	if b.Theirs != nil {
		return *b.Theirs
	}
	return r.Metric
}

// With changes a load.
func With(s cell.Spec, change func(*cell.Spec)) cell.Spec {
	change(&s)
	return s
}

// Units.

// Megabytes are 10^6 bytes a second.
func Megabytes(v float64) string { return fmt.Sprintf("%.0f MB/s", v) }

func micros(v float64) string {
	if v >= 1000 {
		return fmt.Sprintf("%.1f ms", v/1000)
	}
	return fmt.Sprintf("%.0f µs", v)
}

func seconds(v float64) string { return fmt.Sprintf("%.2f s", v) }

func perCPUSecond(v float64) string { return fmt.Sprintf("%.0f per CPU s", v) }

func perSecond(v float64) string {
	if v >= 1e6 {
		return fmt.Sprintf("%.2f M/s", v/1e6)
	}
	return fmt.Sprintf("%.0f k/s", v/1e3)
}
