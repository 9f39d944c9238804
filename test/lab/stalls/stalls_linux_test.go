package main

import (
	"testing"
	"time"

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

// Tests share the machine, so this one waits for the failover to be reported, and leaves its length to the program.
func TestTrafficSurvivesADeadPort(t *testing.T) {
	if rootless != nil {
		t.Skip(rootless)
	}
	s := newSite(incast, 1, nodeConfig{Connections: 2})
	defer s.close()
	s.load(true, 0)
	must(s.Cut(1, lab.Cut{Kind: lab.BlackHole}))
	require.Eventually(t, func() bool { return len(s.figures()[0].Stalls) > 0 }, patience, 50*time.Millisecond)
	require.Eventually(t, func() bool {
		f := s.figures()[0]
		return f.Bytes > 0 && len(f.Requests) > 0 && len(f.Plain) > 0
	}, patience, 500*time.Millisecond)
}
