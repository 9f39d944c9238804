package bars

import (
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/bench/internal/cell"
)

var (
	put4M = cell.Spec{Load: cell.Put, Size: 4 << 20, Window: 8, Rails: 1}
	get4M = cell.Spec{Load: cell.Get, Size: 4 << 20, Window: 8, Rails: 1}
)

// testBooks have rails at 190 to 210 MB/s and raw at 100 in every round.
func testBooks() *Books {
	b := NewBooks(Books{Log: io.Discard})
	for _, mb := range []float64{190, 200, 210, 195, 205} {
		mine, theirs := Side{"rails", put4M}, Side{"raw", put4M}
		b.results[mine] = append(b.results[mine], cell.Result{MBps: mb})
		b.results[theirs] = append(b.results[theirs], cell.Result{MBps: 100})
	}
	return b
}

func testRow(b Bar) Row {
	return Row{Load: "put", Ours: Side{"rails", put4M}, Metric: Bandwidth, Bars: []Bar{b}}
}

func TestBarsFail(t *testing.T) {
	b := testBooks()
	for name, c := range map[string]struct {
		row  Row
		ok   bool
		text string
	}{
		"reached":        {testRow(AtLeast(1.9, "raw", put4M)), true, "ok"},
		"median reaches": {testRow(AtLeast(1.91, "raw", put4M)), true, "undecided"},
		"median misses":  {testRow(AtLeast(2.1, "raw", put4M)), true, "undecided"},
		"missed":         {testRow(AtLeast(2.11, "raw", put4M)), false, "FAILS"},
		"at most":        {testRow(AtMost(2.1, "raw", put4M)), true, "ok"},
		"more":           {testRow(AtMost(1.89, "raw", put4M)), false, "FAILS"},
		"no tool":        {Row{Load: "x", Bars: []Bar{AtLeast(0.1, "raw", put4M)}, Skipped: "no tool"}, true, "skipped: no tool"},
		"figure":         {testRow(Figure("raw", put4M)), true, "-"},
		"never measured": {testRow(AtLeast(0, "raw", get4M)), false, "FAILS: not one round was measured"},
	} {
		t.Run(name, func(t *testing.T) {
			lines := b.Lines([]Row{c.row})
			require.Len(t, lines, 1)
			assert.Equal(t, c.ok, lines[0].OK)
			assert.Equal(t, c.text, lines[0].verdict())
		})
	}
	b.failed[Side{"raw", put4M}] = errors.New("it fell over")
	lines := b.Lines([]Row{testRow(AtLeast(0, "raw", put4M))})
	assert.False(t, lines[0].OK)
	assert.Equal(t, "FAILS: it fell over", lines[0].verdict())
}

func TestRatioIsOfEachRound(t *testing.T) {
	b := NewBooks(Books{})
	mine, theirs := Side{"rails", put4M}, Side{"raw", put4M}
	// The machine halves its speed in the middle: the ratio stays.
	for _, speed := range []float64{1000, 1000, 500} {
		b.results[mine] = append(b.results[mine], cell.Result{MBps: 0.9 * speed})
		b.results[theirs] = append(b.results[theirs], cell.Result{MBps: speed})
	}
	b.results[theirs] = append(b.results[theirs], cell.Result{MBps: 1}) // a round that ours has not had
	ratio, err := b.ratio(testRow(Bar{}), AtLeast(0.9, "raw", put4M))
	require.NoError(t, err)
	assert.InDelta(t, 0.9, ratio, 1e-9)
}

func TestFiguresAreThoseOfTheMedianRound(t *testing.T) {
	b := NewBooks(Books{})
	mine, theirs := Side{"rails", put4M}, Side{"raw", put4M}
	// The sides' own medians, 300 and 400, are from different rounds, and their quotient is no round's ratio.
	for _, round := range [][2]float64{{100, 400}, {300, 100}, {1000, 500}} {
		b.results[mine] = append(b.results[mine], cell.Result{MBps: round[0]})
		b.results[theirs] = append(b.results[theirs], cell.Result{MBps: round[1]})
	}
	l := b.Lines([]Row{testRow(Figure("raw", put4M))})[0]
	assert.Equal(t, []string{"1000 MB/s", "500 MB/s", "2.00 (0.25-3.00)"}, []string{l.Ours, l.Theirs, l.ratio()})
	assert.Equal(t, 1, medianRound([]float64{2, 1}, Bar{}))
	assert.Equal(t, 0, medianRound([]float64{2, 1}, Bar{AtMost: true}))
}

func TestMiddle(t *testing.T) {
	assert.True(t, math.IsNaN(middle(nil)))
	assert.InDelta(t, 2.0, middle([]float64{3, 1, 2}), 0)
	assert.InDelta(t, 2.5, middle([]float64{4, 1, 2, 3}), 0)
}

func TestRowHasItsOwnBooks(t *testing.T) {
	b, row := testBooks(), testRow(AtLeast(3, "raw", put4M))
	own := b.booksFor(nil, row)
	own.results[row.Ours] = slices.Repeat([]cell.Result{{MBps: 500}}, 5)
	own.results[Side{"raw", put4M}] = slices.Repeat([]cell.Result{{MBps: 100}}, 5)
	b.rows[row.Load] = own
	lines := b.Lines([]Row{row})
	assert.True(t, lines[0].OK)
	assert.Equal(t, "500 MB/s", lines[0].Ours)

	same, other := row, testRow(AtLeast(1, "raw", get4M))
	same.Load, same.Metric = "put, CPU", CPU
	assert.Same(t, own, b.booksFor([]Row{row}, same), "it compares the same")
	assert.NotSame(t, own, b.booksFor([]Row{row}, other))
}

// roundsTaken returns how many rounds a bar wants if they give these ratios in turn, and its verdict.
func roundsTaken(x Bar, ratios ...float64) (int, Verdict) {
	b, r, n := NewBooks(Books{}), testRow(x), 0
	for ; b.wantsRound(r, n, Options{Rounds: 5, MaxRounds: 15, FigureRounds: 3}); n++ {
		b.results[r.Ours] = append(b.results[r.Ours], cell.Result{MBps: ratios[n%len(ratios)]})
		b.results[x.Against] = append(b.results[x.Against], cell.Result{MBps: 1})
	}
	return n, b.Lines([]Row{r})[0].Verdict
}

func TestRoundsAreTakenUntilTheBarIsDecided(t *testing.T) {
	floor := AtLeast(1, "raw", put4M)
	for name, c := range map[string]struct {
		bar     Bar
		ratios  []float64
		rounds  int
		verdict Verdict
	}{
		"clearly above": {floor, []float64{1.2, 1.5}, 5, Holds},
		"clearly below": {floor, []float64{0.5, 0.9}, 5, Fails},
		"one outlier":   {floor, []float64{0.3, 2, 2, 2, 2, 2, 2, 2}, 8, Holds},
		"noise decides": {floor, []float64{0.9, 1.1}, 15, Undecided},
		"no bar":        {Figure("raw", put4M), []float64{0.9, 1.1}, 3, ""},
		"published":     {Figure("raw", put4M).Published("put", "raw"), []float64{0.9, 1.1}, 5, ""},
	} {
		rounds, verdict := roundsTaken(c.bar, c.ratios...)
		assert.Equal(t, c.rounds, rounds, name)
		assert.Equal(t, c.verdict, verdict, name)
	}
	assert.Equal(t, Undecided, floor.judge([]float64{9, 9, 9, 9}), "four rounds cannot reach the confidence")
}

func TestAFailedSideEndsItsRow(t *testing.T) {
	var log strings.Builder
	b := NewBooks(Books{Programs: t.TempDir(), Log: &log})
	require.NoError(t, b.measure(t.Context(), []Row{testRow(AtLeast(1, "raw", put4M))}, Options{Rounds: 5, MaxRounds: 15}))
	assert.Equal(t, 1, strings.Count(log.String(), "put: round"))
}

func TestEachSideOnce(t *testing.T) {
	r := testRow(AtLeast(1, "raw", put4M))
	r.Bars, r.Others = append(r.Bars, AtMost(3, "raw", put4M)), []Side{{"nats", put4M}}
	assert.Equal(t, []Side{{"rails", put4M}, {"raw", put4M}}, r.sides())
	assert.Equal(t, []Side{{"rails", put4M}, {"raw", put4M}, {"nats", put4M}}, r.everybody())
	assert.Equal(t, []Side{{"rails", put4M}}, testRow(Bar{Limit: 1}).sides(), "nobody is no side")
}

func TestBarAgainstNobody(t *testing.T) {
	b := testBooks()
	lines := b.Lines([]Row{testRow(Bar{Limit: 210, AtMost: true}), testRow(Bar{Limit: 189, AtMost: true})})
	assert.True(t, lines[0].OK)
	assert.False(t, lines[1].OK)
	assert.InDelta(t, 200, *lines[0].Ratio, 0, "the value itself")
	assert.Equal(t, "-", lines[0].Theirs)
	assert.Equal(t, "-", lines[0].ratio(), "a value is not shown as a ratio")
}

func TestPageIsFilled(t *testing.T) {
	file := filepath.Join(t.TempDir(), "page.md")
	bar := AtLeast(2, "raw", put4M)
	lines := testBooks().Lines([]Row{testRow(bar), testRow(bar.Published("for users", "TCP")),
		testRow(bar.InTable("streams", "a stream", "TCP")), testRow(bar.InTable("streams", "a stream", "yamux"))})
	list := sections("x", lines, currentSettings(Options{Rounds: 3, MaxRounds: 9, Time: time.Second}))
	const figures = " | 200 MB/s | TCP: 100 MB/s | 2.00 (1.90-2.10) |\n"
	for name, ending := range map[string]string{
		"x":         "---|\n| put | 200 MB/s | raw 100 MB/s | 2.00 (1.90-2.10); >= 2 | 5 |\n",
		"x summary": "---|\n| for users" + figures,
		"x streams": "---|\n| a stream" + figures + "| a stream | | yamux | 2.00 (1.90-2.10) |\n",
	} {
		begin, end := "before\n<!-- "+name+" -->\n", "<!-- /"+name+" -->\nafter\n"
		require.NoError(t, os.WriteFile(file, []byte(begin+"old\n"+end), 0o600))
		require.NoError(t, fill(file, list))
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		assert.True(t, strings.HasPrefix(string(b), begin) && strings.HasSuffix(string(b), ending+end), "%s", b)
		assert.NotContains(t, string(b), "old")
	}
	p := Program{Name: "x", Rows: []Row{testRow(Bar{})}}
	require.ErrorContains(t, p.Run(t.Context(), []string{"--markdown", file, "--figure-rounds", "1"}, io.Discard), "at least 3 rounds")
	require.NoError(t, os.WriteFile(file, []byte("no place"), 0o600))
	require.ErrorContains(t, fill(file, list), "<!-- x -->")
}

func TestWrongUsage(t *testing.T) {
	p := Program{Name: "x", Rows: []Row{testRow(Bar{})}}
	for _, args := range [][]string{
		{"--nothing"}, {"x"}, {"--rounds", "0"}, {"--max-rounds", "4"}, {"--time", "-1s"}, {"--only", "nothing"}, {"--markdown", "no page"},
	} {
		err := p.Run(t.Context(), args, io.Discard)
		require.ErrorIs(t, err, ErrUsage, args)
		assert.NotContains(t, err.Error(), "\n")
	}
}

func TestOnlyWhatIsAskedFor(t *testing.T) {
	p := Program{Rows: []Row{{Load: "put 4 MiB"}, {Load: "put 4 MiB, TLS"}, {Load: "get", Part: "reads"}},
		Regressions: []Row{{Load: "old"}}, Extra: &Extra{Load: "put curve", Wanted: func() bool { return false }}}
	some, err := p.choose(Options{only: "put 4"})
	require.NoError(t, err)
	assert.Len(t, some.Rows, 2)
	assert.Nil(t, some.Extra)
	some, err = p.choose(Options{only: "put curve"})
	require.NoError(t, err)
	assert.Empty(t, some.Rows)
	assert.NotNil(t, some.Extra)
	all, err := p.choose(Options{only: ""})
	require.NoError(t, err)
	assert.Len(t, all.Rows, 3)
	assert.Nil(t, all.Extra)
	for load, o := range map[string]Options{"get": {part: "reads"}, "old": {baseline: "HEAD"}} {
		some, err = p.choose(o)
		require.NoError(t, err)
		require.Len(t, some.Rows, 1)
		assert.Equal(t, load, some.Rows[0].Load)
	}
}

func TestVerdictsLeavesOutFigures(t *testing.T) {
	floor, figure := AtLeast(1, "raw", put4M), Figure("nats", put4M)
	p := Program{Rows: []Row{{Load: "figure", Bars: []Bar{figure}}, {Load: "both", Bars: []Bar{figure, floor}}}}
	some, err := p.choose(Options{verdicts: true})
	require.NoError(t, err)
	assert.Equal(t, []Row{{Load: "both", Bars: []Bar{floor}}}, some.Rows)
}

func TestOnlyRatesOfOurOwnProgramsTakeTurns(t *testing.T) {
	ask := cell.Spec{Load: cell.Ask, Size: 200, Callers: 8}
	assert.True(t, takeTurns([]Side{{"rails", get4M}, {"raw", put4M}}))
	assert.False(t, takeTurns([]Side{{"rails", put4M}, {UCX, put4M}}))
	assert.False(t, takeTurns([]Side{{"rails", ask}, {"proto", ask}}))
}

func TestMissedBarsFail(t *testing.T) {
	require.NoError(t, outcome{Lines: []Line{{OK: true}}}.verdict())
	require.EqualError(t, outcome{Lines: []Line{{OK: true}, {}}}.verdict(), "1 of 2 bars are missed")
}

func TestLeadingRowsComeFirst(t *testing.T) {
	lines := []Line{{label: Bar{}.Published("second", "TCP").Label}, {label: Bar{}.Lead("first", "UCX").Label}}
	require.Regexp(t, `\| first .*\n\| second `, labelTable(lines, ""))
}
