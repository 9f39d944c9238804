package main

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/internal/support/testenv"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// Tests share the machine, so these wait for what the nodes report, and leave speed to the program.

var rootless error

func TestMain(m *testing.M) {
	nodeproc.Serve(startNode)
	rootless = lab.Enter()
	m.Run()
}

func needLab(t *testing.T) {
	t.Helper()
	testenv.SkipBelow(t, testenv.Release) // before each merge, .ci/run lab selects it
	if rootless != nil {
		t.Skip(rootless)
	}
}

func TestAnErrorEndsOnlyItsCheck(t *testing.T) {
	r := &report{print: func(string, ...any) {}, pattern: regexp.MustCompile("^selected")}
	r.run("selected/fails", func() {
		together(2, func(int) int { return must(0, errors.New("on purpose")) })
		t.Error("the check went on")
	})
	r.run("selected/misses", func() { r.expect(false, "") })
	r.run("selected/passes", func() { r.expect(true, "") })
	r.run("other", func() { t.Error("it is not selected") })
	assert.Equal(t, 3, r.checks)
	assert.Equal(t, 2, r.missed)
}

func TestTheOthersGetTheirCopiesBehindAFrozenMember(t *testing.T) {
	needLab(t)
	s := newFabric(3)
	defer s.close()
	s.startGroup(8 << 20)
	require.Positive(t, s.broadcast(broadcastCheck{victim: 2, after: 0.2, fault: freeze}, 600*time.Millisecond))
}

func TestCallsAndPutsAreMeasuredAcrossACut(t *testing.T) {
	needLab(t)
	setting := callSetting{network: lab.Options{Rates: []int64{100e6}}, callers: 2, putters: 1, tls: true}
	f := setting.acrossCut("", lab.Cut{Kind: lab.BlackHole})
	require.NotEmpty(t, f.Requests)
	require.NotEmpty(t, f.Failovers)
	require.Positive(t, f.SlowestPut)
}

func TestOperatorScenarios(t *testing.T) {
	needLab(t)
	for name, scenario := range map[string]func(*report){
		"drain":                   func(r *report) { drain(r, lab.B) },
		"unnamed at the opener":   func(r *report) { unnamed(r, lab.A) },
		"unnamed at the acceptor": func(r *report) { unnamed(r, lab.B) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &report{print: t.Logf, untimed: true}
			r.run(name, func() { scenario(r) })
			require.Zero(t, r.missed)
		})
	}
}

func TestTrafficSurvivesADeadPort(t *testing.T) {
	needLab(t)
	s := newSite(incast)
	defer s.close()
	clients := fanIn{clients: 1, connections: 2}.start(s)
	loadAll(clients, true, 0)
	must(s.Cut(1, lab.Cut{Kind: lab.BlackHole}))
	require.Eventually(t, func() bool { return len(figuresOf(clients...)[0].Failovers) > 0 }, patience, 50*time.Millisecond)
	require.Eventually(t, func() bool {
		f := figuresOf(clients...)[0]
		return f.Bytes > 0 && len(f.Requests) > 0 && len(f.Plain) > 0
	}, patience, 500*time.Millisecond)
}

func TestTheSenderNoticesDefects(t *testing.T) {
	needLab(t)
	for c, want := range map[cell]string{
		{load: "bulk", defect: "mtu", rail: 1}:      session.ErrMTU.Error(),
		{load: "messages", defect: "slow", rail: 1}: "10.77.1.1:7400 up weight 0.0",
		{load: "bulk", defect: "loss10", rail: 1}:   "10.77.1.1:7400 up weight 0.0",
	} {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			var r result
			require.NoError(t, attempt(func() { r = c.run(settings{rate: 40e6, window: time.Minute, until: want}) }))
			assert.Contains(t, strings.Join(r.Trace, "\n"), want)
		})
	}
}
