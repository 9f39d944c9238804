package diskwatch

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDelayIsThatOfTheOldestOperation(t *testing.T) {
	var w Watch
	delay := func() time.Duration {
		d, err := w.Poll(time.Second)
		require.NoError(t, err)
		return d
	}
	first := w.Begin()
	assert.Zero(t, delay())
	second := w.Begin()
	assert.Equal(t, time.Second, delay())
	w.End(first)
	w.End(w.Begin())
	assert.Equal(t, time.Second, delay())
	w.End(second)
	assert.Zero(t, delay())
}

func TestOnlyARunOfReadErrorsCounts(t *testing.T) {
	var w Watch
	for range 100 {
		for range 4 {
			w.ReadFailed(syscall.EIO)
		}
		_, err := w.Poll(time.Second)
		require.NoError(t, err)
	}
	for range 17 {
		w.ReadFailed(syscall.EIO)
	}
	_, err := w.Poll(0)
	require.ErrorIs(t, err, syscall.EIO)
	_, err = w.Poll(0)
	require.NoError(t, err)
}
