package bars

import (
	"fmt"
	"io"
	"math"
	"os"
	"slices"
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
	OK      bool      `json:"ok"`
	Why     string    `json:"why,omitempty"` // it is not ok, beside the ratio

	absolute bool // there is no other side, so Ratio holds the value itself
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
			l := Line{Load: r.Load, Bar: x.String()}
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
	l.OK = x.Holds(ratio)
	if !math.IsNaN(ratio) && !math.IsInf(ratio, 0) {
		l.Ratio = &ratio
		l.Rounds, _ = b.ratios(r, x)
	}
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

func (l Line) ratio() string {
	if l.Ratio == nil || l.absolute {
		return "-"
	}
	if len(l.Rounds) > 1 {
		return fmt.Sprintf("%.2f (%.2f-%.2f)", *l.Ratio, slices.Min(l.Rounds), slices.Max(l.Rounds))
	}
	return fmt.Sprintf("%.2f", *l.Ratio)
}

func (l Line) verdict() string {
	switch {
	case l.Skipped != "":
		return "skipped: " + l.Skipped
	case l.OK && l.Bar == Bar{}.String():
		return "-"
	case l.OK:
		return "ok"
	case l.Why != "":
		return "FAILS: " + l.Why
	}
	return "FAILS"
}

var heads = []string{"load", "ours", "against", "theirs", "ratio", "bar", "ok", "others"}

func (l Line) columns() []string {
	return []string{l.Load, l.Ours, l.Against, l.Theirs, l.ratio(), l.Bar, l.verdict(), strings.Join(l.Others, ", ")}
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

// markdown is the same for a page.
func markdown(lines []Line, s settings) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n| load | Railyard | against | ratio; bar |\n|---|---|---|---|\n", s)
	for _, l := range lines {
		against, result := strings.Join(append([]string{l.Against + " " + l.Theirs}, l.Others...), ", "), l.ratio()
		if l.absolute {
			against = strings.Join(l.Others, ", ")
		}
		if l.Bar != (Bar{}).String() {
			result += "; " + l.Bar
		}
		if !l.OK || l.Skipped != "" {
			result += " **" + l.verdict() + "**"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", l.Load, l.Ours, against, result)
	}
	return b.String()
}

// page is a file with a section of the program's name, which lies between two comments.
type page struct{ file, before, after string }

func readPage(file, section string) (page, error) {
	begin, end := "<!-- "+section+" -->", "<!-- /"+section+" -->"
	old, err := os.ReadFile(file)
	if err != nil {
		return page{}, fmt.Errorf("the page to fill: %w", err)
	}
	before, rest, begins := strings.Cut(string(old), begin)
	_, after, ends := strings.Cut(rest, end)
	if !begins || !ends {
		return page{}, fmt.Errorf("%s has no %s … %s to fill", file, begin, end)
	}
	return page{file: file, before: before + begin + "\n", after: end + after}, nil
}

// fill puts text into the section.
func (p page) fill(text string) error {
	if err := os.WriteFile(p.file, []byte(p.before+text+p.after), 0o644); err != nil {
		return fmt.Errorf("filling the page: %w", err)
	}
	return nil
}
