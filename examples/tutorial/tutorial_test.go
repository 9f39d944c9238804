package main

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func TestStory(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, run(t.Context(), &out), "%s", &out)
	assert.Regexp(t, `^a message: Hello, Ada!
a put: 1048576 bytes are in the server's memory, and no actor ran for them
rail 1 is down: .*
rail 1 is back after \d.*
meanwhile: \d+ questions, as many answers, the slowest after .*
$`, out.String())
}

// Ctrl-C ends both nodes and the cable (TestMain looks for goroutines).
func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out bytes.Buffer
	require.Error(t, run(ctx, &out))
}
