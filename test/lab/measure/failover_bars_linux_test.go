package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/test/lab"
)

func TestABarGrowsWithWhatMPTCPTakesHere(t *testing.T) {
	b := bar{limit: 200 * ms, mptcp: 100 * ms}
	assert.Equal(t, 200*ms, b.scaled(50*ms), "a faster machine is no reason for a lower one")
	assert.Equal(t, 400*ms, b.scaled(200*ms))
	assert.Equal(t, 200*ms, b.scaled(lab.Never))
	assert.Equal(t, 200*ms, bar{limit: 200 * ms, mptcp: never}.scaled(time.Hour))
	assert.Equal(t, 200*ms, bar{limit: 200 * ms}.scaled(time.Hour))
}

func TestWhatAnAttemptNeeds(t *testing.T) {
	met := reading{value: 5, limit: 5}
	missed := reading{value: 6, limit: 5}
	good := attemptResult{stall: met, full: met, back: met, longest: met}
	assert.True(t, good.met())
	for name, harm := range map[string]func(*attemptResult){
		"stall": func(a *attemptResult) { a.stall = missed }, "full": func(a *attemptResult) { a.full = missed },
		"back": func(a *attemptResult) { a.back = reading{value: lab.Never, limit: 5} }, "longest": func(a *attemptResult) { a.longest = missed },
		"failed": func(a *attemptResult) { a.failed = 1 }, "wrong": func(a *attemptResult) { a.wrong = 1 }, "ended": func(a *attemptResult) { a.ended = 1 },
		"falsely": func(a *attemptResult) { a.falsely = 1 }, "lost": func(a *attemptResult) { a.lost = 1 }, "doubled": func(a *attemptResult) { a.doubled = 1 },
		"broken": func(a *attemptResult) { a.broken = []string{"no"} },
	} {
		a := good
		harm(&a)
		assert.False(t, a.met(), name)
		assert.Contains(t, a.String(), "MISSED", name)
	}
	assert.True(t, attemptResult{alone: true, back: met, stall: missed}.met(), "only the way back is judged")
}

func TestBadFailoverFlagsAreRefused(t *testing.T) {
	good := failoverOptions{runs: 1, attempts: 3, cut: "blackhole", time: leastBusy}
	require.NoError(t, good.validate())
	for name, spoil := range map[string]func(*failoverOptions){
		"part of a name": func(o *failoverOptions) { o.cut = "black" },
		"two names":      func(o *failoverOptions) { o.cut = "blackhole, linkdown" },
		"no run":         func(o *failoverOptions) { o.runs = 0 },
		"too short":      func(o *failoverOptions) { o.time = time.Second },
	} {
		o := good
		spoil(&o)
		assert.Error(t, o.validate(), name)
	}
}
