package bars

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Line is one bar, as it is printed.
type Line struct {
	Load    string    `json:"load"`
	Ours    string    `json:"ours"`
	Against string    `json:"against"`
	Theirs  string    `json:"theirs"`
	Others  []string  `json:"others,omitempty"`
	Ratio   *float64  `json:"ratio"`            // nil: it could not be measured
	Rounds  []float64 `json:"rounds,omitempty"` // the ratio of each
	Skipped string    `json:"skipped,omitempty"`
	Bar     string    `json:"bar"`
	// OK is false if the bar fails or a measurement did. Why then has the error.
	OK      bool    `json:"ok"`
	Why     string  `json:"why,omitempty"`
	Verdict Verdict `json:"verdict,omitempty"`
	// Values are the numbers in Ours and Theirs.
	Values [2]float64 `json:"values"`

	absolute bool // there is no other side, so Ratio holds the value itself
	label    Label
}

// Lines makes the table.
func (b *Books) Lines(list []Row) []Line {
	var all []Line
	for _, r := range list {
		from := b.rows[r.Load]
		if from == nil { // it is skipped
			from = b
		}
		for i, x := range r.Bars {
			l := Line{Load: r.Load, Bar: x.String(), label: x.Label}
			if i == 0 {
				l.Others = from.others(r)
			}
			from.fill(&l, r, x)
			all = append(all, l)
		}
	}
	return all
}

func (b *Books) fill(l *Line, r Row, x Bar) {
	l.Ours, l.Against, l.Theirs = "-", x.Against.Contender, "-"
	if x.Against.Contender == r.Ours.Contender && r.Skipped == "" {
		l.Against += ", " + x.Against.Spec.String()
	}
	if r.Skipped != "" {
		l.OK, l.Skipped = true, r.Skipped
		return
	}
	ours, theirs := b.figures(r, x)
	l.Ours = show(ours, r.Metric)
	if l.absolute = x.Against.Contender == ""; !l.absolute {
		l.Theirs = show(theirs, r.theirs(x))
	}
	ratio, err := b.ratio(r, x)
	if err != nil {
		l.Why = strings.ReplaceAll(err.Error(), "\n", "; ")
		return
	}
	if math.IsNaN(ratio) || math.IsInf(ratio, 0) {
		l.Why = "a side measured nothing"
		return
	}
	l.Ratio, l.Values = &ratio, [2]float64{ours, theirs}
	l.Rounds, _ = b.ratios(r, x)
	l.Verdict = x.judge(l.Rounds)
	l.OK = l.Verdict != Fails
}

// others writes down everybody else's values.
func (b *Books) others(r Row) []string {
	var all []string
	if r.Skipped == "" {
		for _, s := range r.Others {
			all = append(all, s.Contender+" "+show(b.Value(s, r.Metric), r.Metric))
		}
	}
	return all
}

func show(v float64, m Metric) string {
	if math.IsNaN(v) {
		return "failed"
	}
	return m.Format(v)
}

// ratio returns the median with its confidence interval, or with the range of all rounds if they are too few for one.
func (l Line) ratio() string {
	switch {
	case l.Ratio == nil || l.absolute:
		return "-"
	case len(l.Rounds) < 2:
		return fmt.Sprintf("%.2f", *l.Ratio)
	}
	low, high := interval(l.Rounds)
	return fmt.Sprintf("%.2f (%.2f-%.2f)", *l.Ratio, max(low, slices.Min(l.Rounds)), min(high, slices.Max(l.Rounds)))
}

func (l Line) verdict() string {
	switch {
	case l.Skipped != "":
		return "skipped: " + l.Skipped
	case l.Why != "":
		return "FAILS: " + l.Why
	case !l.OK:
		return string(Fails)
	}
	return cmp.Or(string(l.Verdict), "-")
}

var heads = []string{"load", "ours", "against", "theirs", "ratio", "rounds", "bar", "verdict", "others"}

func (l Line) columns() []string {
	return []string{l.Load, l.Ours, l.Against, l.Theirs, l.ratio(), strconv.Itoa(len(l.Rounds)), l.Bar, l.verdict(),
		strings.Join(l.Others, ", ")}
}

// printTable is for people.
func printTable(out io.Writer, lines []Line) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(heads, "\t"))
	for _, l := range lines {
		fmt.Fprintln(w, strings.Join(l.columns(), "\t"))
	}
	_ = w.Flush()
}
