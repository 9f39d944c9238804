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

// Tests share the machine, so this one waits for the copies, and leaves their speed to the program.
func TestTheOthersGetTheirCopiesBehindAFrozenMember(t *testing.T) {
	if rootless != nil {
		t.Skip(rootless)
	}
	s := newSite(3, 8<<20)
	defer s.close()
	require.Positive(t, s.broadcast(check{victim: 2, after: 0.2, fault: freeze}, 600*time.Millisecond))
}
