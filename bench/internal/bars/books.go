package bars

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"time"

	"railyard/bench/internal/cell"
)

// Books hold what was measured: for each side, a result a round. Each row has its own, so that what it compares was measured one right
// after the other: within a minute the speed of a shared machine may change by more than a bar leaves room for.
type Books struct {
	Programs string // folder of the contenders' programs
	Papers   *cell.Papers
	Profiles string // folder for profiles; empty: none
	Log      io.Writer

	results map[Side][]cell.Result
	failed  map[Side]error
	rows    map[string]*Books // by load
}

// NewBooks are empty ones of the same measurement.
func NewBooks(like Books) *Books {
	like.results, like.failed, like.rows = map[Side][]cell.Result{}, map[Side]error{}, map[string]*Books{}
	return &like
}

// sides are what the row's ratios need: ours first.
func (r Row) sides() []Side {
	all := []Side{r.Ours}
	add := func(s Side) {
		if s.Contender != "" && !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	for _, b := range r.Bars {
		add(b.Against)
	}
	return all
}

// everybody are those, and who is beside them for comparison.
func (r Row) everybody() []Side { return append(r.sides(), r.Others...) }

// What happens seldom needs time: idle nodes beat every 15 s, and the collector walks through a million actors every few seconds.
const (
	idleTime   = 30 * time.Second
	amidActors = 10 * time.Second
	// pacedTimes is how much longer callers that pause are measured, since they make few requests.
	pacedTimes = 3
)

// Round measures each side once: in turns if all can take them, and otherwise one after the other. Every other round goes backwards, so
// that what drifts meets all alike. A side that has failed is left out from then on: it would fail again, and slowly.
func (b *Books) Round(ctx context.Context, sides []Side, d time.Duration) error {
	sides = slices.DeleteFunc(slices.Clone(sides), func(s Side) bool { return b.failed[s] != nil })
	if len(sides) > 0 && len(b.results[sides[0]])%2 == 1 {
		slices.Reverse(sides)
	}
	cells := make([]cell.Cell, len(sides))
	for i, s := range sides {
		cells[i] = cell.Cell{
			Program: filepath.Join(b.Programs, s.Contender), Spec: s.Spec, Time: measuredFor(s.Spec, d),
			Papers: b.Papers, Stderr: b.Log, Profiles: b.Profiles,
		}
	}
	results, errs := make([]cell.Result, len(sides)), make([]error, len(sides))
	if b.Profiles == "" && takeTurns(sides) {
		results, errs = cell.RunInTurns(ctx, cells)
	} else {
		for i := 0; i < len(sides) && ctx.Err() == nil; i++ {
			results[i], errs[i] = run(ctx, sides[i].Contender, cells[i])
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("stopped: %w", context.Cause(ctx))
	}
	for i, s := range sides {
		if errs[i] != nil {
			b.failed[s] = fmt.Errorf("%s, %s: %w", s.Contender, s.Spec, errs[i])
			fmt.Fprintf(b.Log, "%v\n", b.failed[s])
			continue
		}
		b.results[s] = append(b.results[s], results[i])
	}
	return nil
}

// takeTurns reports whether there are several sides, all of which can be paused. Tools cannot.
func takeTurns(sides []Side) bool {
	return len(sides) > 1 && !slices.ContainsFunc(sides, func(s Side) bool {
		return !s.Spec.TakesTurns() || slices.Contains([]string{Perf, UCX, UCXErrors}, s.Contender)
	})
}

// measuredFor returns how long a load is measured, if others are for d.
func measuredFor(s cell.Spec, d time.Duration) time.Duration {
	switch {
	case s.Load == cell.Idle:
		return max(d, idleTime)
	case s.Targets > 0:
		return max(d, amidActors)
	case s.Pause > 0:
		return pacedTimes * d
	}
	return d
}

// measure runs rounds of all rows in turn, until none wants more. Rows with the same sides share their results.
func (b *Books) measure(ctx context.Context, list []Row, o Options) error {
	list = slices.DeleteFunc(slices.Clone(list), func(r Row) bool { return r.Skipped != "" })
	for i, r := range list {
		b.rows[r.Load] = b.booksFor(list[:i], r)
	}
	for round := 0; ; round++ {
		measured := map[*Books]bool{}
		for _, r := range list {
			mine := b.rows[r.Load]
			if measured[mine] || !mine.wantsRound(r, round, o) {
				continue
			}
			measured[mine] = true
			fmt.Fprintf(b.Log, "%s: round %d\n", r.Load, round+1)
			if err := mine.Round(ctx, r.everybody(), o.Time); err != nil {
				return err
			}
		}
		if len(measured) == 0 {
			return nil
		}
	}
}

func run(ctx context.Context, contender string, c cell.Cell) (cell.Result, error) {
	switch contender {
	case Perf:
		return cell.RunPerf(ctx, c)
	case UCX:
		return cell.RunUCX(ctx, c)
	case UCXErrors:
		return cell.RunUCX(ctx, c, "-e")
	}
	if c.Spec.Mbit > 0 {
		return RunOverLinks(ctx, c)
	}
	return cell.Run(ctx, c)
}

// booksFor gives a row new books, or those of an earlier one that needs the same.
func (b *Books) booksFor(earlier []Row, r Row) *Books {
	for _, x := range earlier {
		if slices.Equal(x.everybody(), r.everybody()) {
			return b.rows[x.Load]
		}
	}
	mine := NewBooks(*b)
	mine.failed = b.failed
	return mine
}

// Value is the median over all rounds; not a number where there is none.
func (b *Books) Value(s Side, of Metric) float64 {
	if b.failed[s] != nil {
		return math.NaN()
	}
	var all []float64
	for _, r := range b.results[s] {
		all = append(all, of.Of(r))
	}
	return middle(all)
}

// Ratio is the median of the ratios of one side to another in each round; not a number where one has failed.
func (b *Books) Ratio(mine, other Side, of Metric) float64 {
	ratio, _ := b.ratio(Row{Ours: mine, Metric: of}, Bar{Against: other})
	return ratio
}

// ratio returns the median round's ratio.
func (b *Books) ratio(r Row, x Bar) (float64, error) {
	all, err := b.ratios(r, x)
	if err != nil {
		return math.NaN(), err
	}
	return all[medianRound(all, x)], nil
}

// figures returns both sides' values in the median round, so that the printed ratio is their quotient. If a side has failed, it returns
// the other one's median.
func (b *Books) figures(r Row, x Bar) (ours, theirs float64) {
	all, err := b.ratios(r, x)
	if err != nil {
		return b.Value(r.Ours, r.Metric), b.Value(x.Against, r.theirs(x))
	}
	round := medianRound(all, x)
	if x.Against.Contender != "" {
		theirs = r.theirs(x).Of(b.results[x.Against][round])
	}
	return r.Metric.Of(b.results[r.Ours][round]), theirs
}

// medianRound returns the index of the median ratio. Of the two middle ones of an even number, it takes the worse.
func medianRound(ratios []float64, x Bar) int {
	order := make([]int, len(ratios))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(ratios[i], ratios[j]) })
	if x.AtMost {
		return order[len(order)/2]
	}
	return order[(len(order)-1)/2]
}

// ratios are those of each round; where the bar is against nobody, the values.
func (b *Books) ratios(r Row, x Bar) ([]float64, error) {
	if err := errors.Join(b.failed[r.Ours], b.failed[x.Against]); err != nil {
		return nil, err
	}
	var all []float64
	mine, other := b.results[r.Ours], b.results[x.Against]
	for i := range mine {
		switch {
		case x.Against.Contender == "":
			all = append(all, r.Metric.Of(mine[i]))
		case i < len(other):
			all = append(all, r.Metric.Of(mine[i])/r.theirs(x).Of(other[i]))
		}
	}
	if len(all) == 0 {
		return nil, errors.New("not one round was measured")
	}
	return all, nil
}

// middle is the median, of which a half is averaged; not a number of nothing.
func middle(all []float64) float64 {
	if len(all) == 0 {
		return math.NaN()
	}
	sorted := slices.SortedFunc(slices.Values(all), cmp.Compare[float64])
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}
