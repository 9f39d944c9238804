package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/test/internal/nodeproc"
)

func TestMain(m *testing.M) {
	nodeproc.Serve(startNode)
	m.Run()
}

func TestNotifiedAndCommittedUploadsSurviveRestarts(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	require.NoError(t, run(t.Context(), t.Output(), 5, nil))
}
