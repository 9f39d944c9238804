package demo

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestSlowest: a write belongs to the time in which it ended.
func TestSlowest(t *testing.T) {
	file := filepath.Join(t.TempDir(), "log")
	keep := func(text string) {
		t.Helper()
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	fault := time.UnixMilli(1000)
	keep("998, 300, 1, 4096, 0, 0\n999, 700, 1, 4096, 4096, 0\n1000, 900, 1, 4096, 0, 0\n1500, 800, 1, 4096, 0, 0\n")
	got, err := slowest(file, fault)
	require.NoError(t, err)
	assert.Equal(t, slow{before: 700, since: 900}, got)
	for _, text := range []string{"", "998, 300, 1\n", "1000, 300, 1\n", "998, much, 1\n"} {
		keep(text)
		_, err := slowest(file, fault)
		require.ErrorIs(t, err, ErrTrial, "%q", text)
	}
	_, err = slowest(filepath.Join(t.TempDir(), "none"), fault)
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestTryRefuses(t *testing.T) {
	require.ErrorIs(t, Try(t.Context(), "nothing", 0, Config{Dir: t.TempDir()}), ErrTrial)
}

// TestMedian: of an even number the upper one.
func TestMedian(t *testing.T) {
	assert.InDelta(t, 2, median([]float64{3, 1, 2}), 0)
	assert.Equal(t, time.Second, median([]time.Duration{time.Second, 1}))
}
