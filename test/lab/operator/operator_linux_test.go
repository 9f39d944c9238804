package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

var rootless error

func TestMain(m *testing.M) {
	nodeproc.Serve(startNode)
	rootless = lab.Enter()
	m.Run()
}

func TestScenarios(t *testing.T) {
	if rootless != nil {
		t.Skip(rootless)
	}
	for name, scenario := range map[string]func(*report){
		"drain":                   func(r *report) { drain(r, lab.B) },
		"unnamed at the opener":   func(r *report) { unnamed(r, lab.A) },
		"unnamed at the acceptor": func(r *report) { unnamed(r, lab.B) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &report{print: t.Logf, untimed: true}
			r.play(scenario)
			require.Zero(t, r.missed)
		})
	}
}
