package compat

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// process is a child that takes and returns lines. It is killed when the test ends.
type process struct {
	t   *testing.T
	in  io.Writer
	out *bufio.Scanner
	// interrupt stops the process with SIGINT, and returns its standard error.
	interrupt func() string
	os        *os.Process
	wait      func() error
}

func start(t *testing.T, dir string, args ...string) *process {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	t.Cleanup(cancel)
	cmd := command(ctx, dir, args...)
	var log strings.Builder
	cmd.Stderr = &log
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	wait := sync.OnceValue(cmd.Wait)
	t.Cleanup(func() {
		if err := wait(); t.Failed() {
			t.Logf("%s: %v\n%s", args[0], err, &log)
		}
	})
	return &process{t, in, bufio.NewScanner(out), func() string {
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.NoError(t, wait())
		return log.String()
	}, cmd.Process, wait}
}

func (p *process) ask(line string) string {
	p.t.Helper()
	_, err := fmt.Fprintln(p.in, line)
	require.NoError(p.t, err)
	require.True(p.t, p.out.Scan(), "no reply to %q", line)
	return p.out.Text()
}
