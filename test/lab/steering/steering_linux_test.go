package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

var rootless error

func TestMain(m *testing.M) {
	nodeproc.Serve(startNode)
	rootless = lab.Enter()
	m.Run()
}

// Tests share the machine, so these wait for what the sender reports, and leave speed to the program.
func TestTheSenderNoticesDefects(t *testing.T) {
	if rootless != nil {
		t.Skip(rootless)
	}
	for c, want := range map[cell]string{
		{load: "bulk", defect: "mtu", rail: 1}:      session.ErrMTU.Error(),
		{load: "messages", defect: "slow", rail: 1}: "10.77.1.1:7400 up weight 0.0",
		{load: "bulk", defect: "loss10", rail: 1}:   "10.77.1.1:7400 up weight 0.0",
	} {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			r, err := c.run(settings{rate: 40e6, window: time.Minute, until: want})
			require.NoError(t, err)
			assert.Contains(t, strings.Join(r.Trace, "\n"), want)
		})
	}
}
