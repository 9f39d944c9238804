package bars

import (
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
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

// testBooks have rails at 90, 200, 300 MB/s and raw at 100 in every round.
func testBooks() *Books {
	b := NewBooks(Books{Log: io.Discard})
	for _, mb := range []float64{90, 200, 300} {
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
		"reached":        {testRow(AtLeast(2, "raw", put4M)), true, "ok"},
		"missed":         {testRow(AtLeast(2.01, "raw", put4M)), false, "FAILS"},
		"at most":        {testRow(AtMost(2, "raw", put4M)), true, "ok"},
		"more":           {testRow(AtMost(1.99, "raw", put4M)), false, "FAILS"},
		"no tool":        {Row{Load: "x", Bars: []Bar{AtLeast(0.1, "raw", put4M)}, Skipped: "no tool"}, true, "skipped: no tool"},
		"figure":         {testRow(Figure("raw", put4M)), true, "-"},
		"ceiling":        {testRow(Bar{Against: Side{"raw", put4M}, Limit: 1, Ceiling: 1.9}), false, "FAILS"},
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
	own.results[row.Ours] = []cell.Result{{MBps: 500}}
	own.results[Side{"raw", put4M}] = []cell.Result{{MBps: 100}}
	b.rows[row.Load] = own
	lines := b.Lines([]Row{row})
	assert.True(t, lines[0].OK)
	assert.Equal(t, "500 MB/s", lines[0].Ours)

	same, other := row, testRow(AtLeast(1, "raw", get4M))
	same.Load, same.Metric = "put, CPU", CPU
	assert.Same(t, own, b.booksFor([]Row{row}, same), "it compares the same")
	assert.NotSame(t, own, b.booksFor([]Row{row}, other))
}

func TestRoundsAreFixed(t *testing.T) {
	var log strings.Builder
	floor, figure := testRow(AtLeast(1, "raw", put4M)), testRow(Figure("raw", get4M))
	figure.Load = "figure"
	b := NewBooks(Books{Programs: t.TempDir(), Log: &log})
	require.NoError(t, b.measure(t.Context(), []Row{floor, figure}, Options{Rounds: 5, FigureRounds: 2}))
	assert.Equal(t, 5, strings.Count(log.String(), "put: round"))
	assert.Equal(t, 2, strings.Count(log.String(), "figure: round"))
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
	lines := b.Lines([]Row{testRow(Bar{Limit: 200, AtMost: true}), testRow(Bar{Limit: 199, AtMost: true})})
	assert.True(t, lines[0].OK)
	assert.False(t, lines[1].OK)
	assert.InDelta(t, 200, *lines[0].Ratio, 0, "the value itself")
	assert.Equal(t, "-", lines[0].Theirs)
	assert.Equal(t, "-", lines[0].ratio(), "a value is not shown as a ratio")
}

func TestPageIsFilled(t *testing.T) {
	const begin, end = "<!-- x -->", "<!-- /x -->"
	file := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(file, []byte("before\n"+begin+"\nold\n"+end+"\nafter\n"), 0o600))
	text := markdown(testBooks().Lines([]Row{testRow(AtLeast(2, "raw", put4M))}), currentSettings(Options{Rounds: 3, Time: time.Second}))
	p, err := readPage(file, "x")
	require.NoError(t, err)
	require.NoError(t, p.fill(text))
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	assert.True(t, strings.HasPrefix(string(b), "before\n"+begin+"\n3 rounds of 1 s each, "))
	assert.Contains(t, string(b), "| put | 200 MB/s | raw 100 MB/s | 2.00 (0.90-3.00); >= 2 |\n"+end+"\nafter\n")
	assert.NotContains(t, string(b), "old")
	require.NoError(t, os.WriteFile(file, []byte("no place"), 0o600))
	_, err = readPage(file, "x")
	require.ErrorContains(t, err, begin)
}

func TestWrongUsage(t *testing.T) {
	p := Program{Name: "x", Rows: []Row{testRow(Bar{})}}
	for _, args := range [][]string{{"--nothing"}, {"x"}, {"--rounds", "0"}, {"--time", "-1s"}, {"--only", "nothing"}, {"--markdown", "no page"}} {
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

func TestMissedBarsFail(t *testing.T) {
	require.NoError(t, outcome{Lines: []Line{{OK: true}}}.verdict())
	require.EqualError(t, outcome{Lines: []Line{{OK: true}, {}}}.verdict(), "1 of 2 bars are missed")
}
