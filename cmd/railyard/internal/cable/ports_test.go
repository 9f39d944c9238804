package cable

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rail/faultproxy"
)

// program writes what it is called with to a file, and fails where it is to delay.
func program(t *testing.T) (path, log string) {
	t.Helper()
	path, log = filepath.Join(t.TempDir(), "cables"), filepath.Join(t.TempDir(), "log")
	text := "#!/bin/sh\necho \"$@\" >>" + log + "\n[ \"$1\" != delay ] || { echo no such thing; exit 3; }\n"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o700)) //nolint:gosec // it is to be run
	return path, log
}

func TestAProgramCutsThePortsOfARail(t *testing.T) {
	path, log := program(t)
	p := &Ports{Program: path, Rail: 2, Address: "10.0.0.2:7400", Traffic: func() Traffic { return Traffic{ToTarget: 7, ToSource: 8, InFlight: plenty} }}
	blow := p.CutBusy(t.Context(), faultproxy.BlackHole)
	assert.EqualValues(t, plenty, blow.InFlight)
	p.Heal()
	p.Slow(1e6)
	require.NoError(t, p.Flap(t.Context(), faultproxy.OneWayToSource, 2, time.Millisecond))
	require.NoError(t, p.Close())
	toTarget, toSource := p.Carried()
	assert.EqualValues(t, 7, toTarget)
	assert.EqualValues(t, 8, toSource)
	said, err := os.ReadFile(log)
	require.NoError(t, err)
	flap := "cut 2 oneway to-source\nheal 2\n"
	assert.Equal(t, "cut 2 blackhole\nheal 2\nslow 2 1000000\n"+flap+flap, string(said))
}

func TestAProgramThatFailsIsTold(t *testing.T) {
	path, _ := program(t)
	p := &Ports{Program: path, Traffic: func() Traffic { return Traffic{} }}
	p.Delay(time.Second)
	err := p.Close()
	require.ErrorContains(t, err, "delay 0 1000")
	require.ErrorContains(t, err, "no such thing")

	missing := &Ports{Program: path + ".not", Traffic: func() Traffic { return Traffic{} }}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.Zero(t, missing.CutBusy(ctx, faultproxy.Reset).InFlight, "an idle rail is cut when the wait is over")
	require.Error(t, missing.Close())
}
