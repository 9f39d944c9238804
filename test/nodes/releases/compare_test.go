package main

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
)

var (
	someCell = program.Cell{Shape: program.Job, Trouble: program.Killed, End: program.RunsOn}

	usual        = judge.Figures{Processed: 100}
	slow         = judge.Figures{Processed: 50}
	slowAndLossy = judge.Figures{Processed: 50, Failed: 5}
)

// scripted returns a comparison of the tree with v1, whose runs have the given figures. The last ones repeat.
func scripted(ours, theirs []judge.Figures, entries ...intention) *comparison {
	c := (&batch{subject: tree}).newComparison("v1")
	script := map[string][]judge.Figures{tree: ours, "v1": theirs}
	c.intended = entries
	c.measure = func(_ program.Cell, release string) (judge.Figures, time.Duration, error) {
		next := script[release]
		if len(next) > 1 {
			script[release] = next[1:]
		}
		return next[0], time.Second, nil
	}
	return c
}

func always(f judge.Figures) []judge.Figures { return []judge.Figures{f} }

func differences(t *testing.T, c *comparison, cell program.Cell, first judge.Figures) []judge.Difference {
	t.Helper()
	found, err := c.judge(cell, first)
	require.NoError(t, err)
	return found
}

func TestCellThatIsNoWorseRunsOnceOnTheRelease(t *testing.T) {
	c := scripted(nil, always(slow))
	require.Empty(t, differences(t, c, someCell, usual))
	require.Equal(t, 1, c.runs)
	require.Zero(t, c.suspects)
}

func TestCellThatIsAlwaysWorseIsMarked(t *testing.T) {
	c := scripted(always(slow), always(usual))
	require.Equal(t, []judge.Difference{{Figure: judge.Processed, Is: 50, Was: 100}}, differences(t, c, someCell, slow))
	require.Equal(t, 2*samples-1, c.runs)
	require.Equal(t, (2*samples-1)*time.Second, c.cpu)
}

func TestSuspectCellIsRepeatedOnBothSides(t *testing.T) {
	for name, c := range map[string]*comparison{
		"the subject was unlucky": scripted([]judge.Figures{slow, slow, usual}, always(usual)),
		"the release was lucky":   scripted(always(slow), []judge.Figures{usual, usual, slow}),
	} {
		require.Empty(t, differences(t, c, someCell, slow), name)
		require.Equal(t, 1, c.suspects, name)
	}
}

func TestCellThatIsWorseInChangingFiguresIsMarked(t *testing.T) {
	c := scripted(always(judge.Figures{Processed: 100, Failed: 5}), always(usual))
	require.Len(t, differences(t, c, someCell, slow), 1)
}

func TestEntryAllowsOnlyWhatItNames(t *testing.T) {
	entry := intention{cells: "job/(killed|silent)/runs-on", figure: judge.Processed, release: "v1", worst: 50}
	c := scripted(always(slow), always(usual), entry)
	require.Empty(t, differences(t, c, someCell, slow))
	require.Equal(t, []string{someCell.String()}, c.allowed[entry])

	found := differences(t, scripted(always(slowAndLossy), always(usual), entry), someCell, slowAndLossy)
	require.Equal(t, "[failed 5 (was 0)]", fmt.Sprint(found), "a second figure")

	for name, other := range map[string]intention{
		"another figure":     {cells: entry.cells, figure: judge.Failed, release: "v1", worst: 50},
		"another release":    {cells: entry.cells, figure: judge.Processed, release: "v0", worst: 50},
		"another cell":       {cells: "job/silent/runs-on", figure: judge.Processed, release: "v1", worst: 50},
		"a part of the name": {cells: "job/killed", figure: judge.Processed, release: "v1", worst: 50},
		"parts of the name":  {cells: "job|runs-on", figure: judge.Processed, release: "v1", worst: 50},
	} {
		require.Len(t, differences(t, scripted(always(slow), always(usual), other), someCell, slow), 1, name)
	}
}

func TestEntryAllowsNothingBeyondItsBound(t *testing.T) {
	marked := func(ours judge.Figures, figure judge.Figure, worst float64) bool {
		entry := intention{cells: ".*", figure: figure, release: "v1", worst: worst}
		return differences(t, scripted(always(ours), always(usual), entry), someCell, ours) != nil
	}
	late := judge.Figures{Processed: 100, Shutdown: 5 * time.Second}
	require.False(t, marked(late, judge.Shutdown, 5))
	require.True(t, marked(late, judge.Shutdown, 4.9))
	require.True(t, marked(late, judge.Shutdown, 0), "without a bound")
	require.False(t, marked(slow, judge.Processed, 50))
	require.True(t, marked(slow, judge.Processed, 51))
	require.True(t, marked(slow, judge.Processed, 0), "without a bound")
}

func TestCellWithAPastRunsOnTheReleaseOnlyIfSuspect(t *testing.T) {
	withPast := someCell
	withPast.Past = program.AfterOutage
	c := scripted(always(slow), always(usual))
	require.Empty(t, differences(t, c, someCell, usual))
	require.Empty(t, differences(t, c, withPast, usual))
	require.Equal(t, 1, c.runs)
	require.Len(t, differences(t, c, withPast, slow), 1)
	require.Equal(t, always(usual), c.known[someCell])
}

func TestFailedRunEndsTheComparison(t *testing.T) {
	c, crash := scripted(nil, nil), errors.New("crashed")
	c.measure = func(program.Cell, string) (judge.Figures, time.Duration, error) { return usual, 0, crash }
	_, err := c.judge(someCell, usual)
	require.ErrorIs(t, err, crash)
}

func TestEntriesNameCellsABoundAReleaseAndAReason(t *testing.T) {
	releases, err := listReleases("../../..")
	require.NoError(t, err)
	for _, i := range intended {
		worst := judge.Difference{Figure: i.figure, Is: i.worst}
		require.True(t, slices.ContainsFunc(program.Table(), func(c program.Cell) bool { return i.allows(c, worst, i.release) }), i)
		require.Positive(t, i.worst, i)
		require.Equal(t, releases[len(releases)-1].name, i.release, "remove the entries of earlier releases")
		require.NotEmpty(t, i.figure, i)
		require.NotEmpty(t, i.reason, i)
	}
}
