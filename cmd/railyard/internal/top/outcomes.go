package top

import (
	"cmp"
	"fmt"
	"slices"

	"railyard/snapshot"
)

// outcomeRates are the calls per second to one kind of grain, or to PIDs.
type outcomeRates struct {
	kind                                        string
	answered, errors, notRun, unknown, canceled float64
}

func (f *Frame) compareOutcomes(before []snapshot.Outcomes) {
	for _, now := range f.Node.Outcomes {
		var was snapshot.Outcomes
		if i := slices.IndexFunc(before, func(o snapshot.Outcomes) bool { return o.Kind == now.Kind }); i >= 0 {
			was = before[i]
		}
		f.outcomes = append(f.outcomes, outcomeRates{
			kind: now.Kind, answered: f.rate(now.Answered, was.Answered), errors: f.rate(now.Errors, was.Errors),
			notRun: f.rate(now.NotRun, was.NotRun), unknown: f.rate(now.Unknown, was.Unknown), canceled: f.rate(now.Canceled, was.Canceled),
		})
	}
}

// outcomes returns the rates of this node's calls: first those with the most failures, then those with the most errors.
func outcomes(f *Frame) section {
	list := slices.SortedStableFunc(slices.Values(f.outcomes), func(a, b outcomeRates) int {
		return cmp.Or(cmp.Compare(b.notRun+b.unknown, a.notRun+a.unknown), cmp.Compare(b.errors, a.errors))
	})
	const row = "%s %9s %8s %8s %8s %9s"
	var rows []string
	for _, o := range list {
		name := pad(clip(cmp.Or(o.kind, "(actors)"), kindWidth), kindWidth, true)
		rows = append(rows, fmt.Sprintf(row, name, count(o.answered), count(o.errors), count(o.notRun), count(o.unknown),
			count(o.canceled)))
	}
	heading := fmt.Sprintf(row, pad("CALLS A SECOND, BY KIND", kindWidth, true), "ANSWERED", "ERRORS", "NOT RUN", "UNKNOWN", "CANCELED")
	return section{heading: heading, rows: rows, optional: true}
}
