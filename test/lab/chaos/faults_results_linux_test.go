package main

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/load"
)

func end(c load.Counters) report { return report{Report: load.Report{Counters: c}} }

var half = load.Counters{Sent: 5, Delivered: 5, Puts: 3, Completed: 2, Canceled: 1, Checked: 2, PutBytes: 1000}

func TestFinishedWorkloadsAreChecked(t *testing.T) {
	r := &results{}
	r.addFinished("x", [2]namedReport{{"a", end(half)}, {"b", end(half)}})
	assert.Zero(t, r.Wrong, r.Failures)
	assert.Equal(t, uint64(2000), r.bytes())
	for name, harm := range map[string]func(*report){
		"lost":      func(a *report) { a.Report.Counters.Sent++ },
		"doubled":   func(a *report) { a.Report.Counters.Doubled++ },
		"reordered": func(a *report) { a.Report.Counters.Reordered++ },
		"corrupted": func(a *report) { a.Report.Counters.Corrupted++ },
		"late":      func(a *report) { a.Report.Counters.LateWrites++ },
		"endpoint":  func(a *report) { a.Report.Counters.EndpointErrors++ },
		"unknown":   func(a *report) { a.Report.Counters.Unknown++ },
		"put":       func(a *report) { a.Report.Counters.Puts++ },
		"ended":     func(a *report) { a.Ended++ },
		"told":      func(a *report) { a.Terminated++ },
	} {
		r, bad := &results{}, end(half)
		harm(&bad)
		r.addFinished("x", [2]namedReport{{"a", end(half)}, {"b", bad}})
		assert.Positive(t, r.Wrong, name)
	}
}

func TestASurvivorsBout(t *testing.T) {
	good := func() report {
		a := end(load.Counters{Sent: 100, Delivered: 3, Puts: 4, Completed: 2, Unknown: 2, Checked: 1})
		a.Ended, a.Terminated = 1, 1
		a.Parting = load.Parting{Silent: 5, Reported: 20}
		return a
	}
	r := &results{}
	r.addSurvivor("x", namedReport{"a", good()})
	r.checkUnreported()
	assert.Zero(t, r.Wrong, r.Failures)
	for name, harm := range map[string]func(*report){
		"holes":    func(a *report) { a.Parting.Holes++ },
		"lies":     func(a *report) { a.Parting.Lies++ },
		"silent":   func(a *report) { a.Parting.Silent = maxInMailboxes + 1 },
		"hanging":  func(a *report) { a.Report.Counters.Puts++ },
		"not told": func(a *report) { a.Terminated = 0 },
		"twice":    func(a *report) { a.Terminated = 2 },
		"ended":    func(a *report) { a.Ended = 2 },
		"late":     func(a *report) { a.Report.Counters.LateWrites++ },
		"doubled":  func(a *report) { a.Report.Counters.Doubled++ },
	} {
		r, bad := &results{}, good()
		harm(&bad)
		r.addSurvivor("x", namedReport{"a", bad})
		r.checkUnreported()
		assert.Positive(t, r.Wrong, name)
	}
	r = &results{Strays: maxInMailboxes}
	bad := good()
	bad.Parting.Silent = maxInMailboxes + 1
	r.addSurvivor("x", namedReport{"a", bad})
	r.checkUnreported()
	assert.Zero(t, r.Wrong, "what a successor got is not lost")
}

func TestFlags(t *testing.T) {
	o, err := parse([]string{"--seed", "7", "--soak", "1h", "--nodes", "4", "--rails", "3", "--rate", "1e6"}, io.Discard)
	require.NoError(t, err)
	assert.Equal(t, options{seed: 7, time: time.Hour, nodes: 4, rails: 3, rate: 1e6, roundTime: 20 * time.Second}, o)
	for _, bad := range [][]string{{"--nodes", "1"}, {"--rails", "0"}, {"--rate", "0"}, {"--time", "0s"}, {"--round", "1s"}, {"x"}, {"--y"},
		{"--delay", "-1s"}} {
		_, err := parse(bad, io.Discard)
		assert.ErrorIs(t, err, errUsage, "%v", bad)
	}
}
