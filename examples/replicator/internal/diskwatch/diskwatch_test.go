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

func TestReadErrorsCountHoweverLongTheyTake(t *testing.T) {
	fails := func(latency time.Duration, every int) bool {
		var w Watch
		for i := range 20 * every {
			op := w.BeginRead()
			if _, err := w.Poll(latency); err != nil {
				return true
			}
			w.EndRead(op)
			if i%every == 0 {
				w.ReadFailed(syscall.EIO)
			}
		}
		return false
	}
	for _, latency := range []time.Duration{0, 10 * time.Millisecond, 300 * time.Millisecond, 4 * time.Second} {
		assert.True(t, fails(latency, 1), "each read fails after %v", latency)
	}
	assert.False(t, fails(10*time.Millisecond, 50), "a busy disk with scattered bad sectors")
}

func TestSlowReads(t *testing.T) {
	const poll = 50 * time.Millisecond
	for name, c := range map[string]struct {
		latency, pause  time.Duration
		depth, requests int // reads at a time; requests that share 100 rounds of reads
		slow            bool
	}{
		"one after the other": {latency: 2 * time.Second, depth: 1, requests: 100, slow: true},
		"now and then":        {latency: time.Second, pause: 10 * time.Second, depth: 1, requests: 100, slow: true},
		"many long requests":  {latency: time.Second, depth: 64, requests: 5, slow: true},
		"a deep queue":        {latency: time.Second, depth: 64, requests: 100},
		"a busy disk":         {latency: 200 * time.Millisecond, depth: 1, requests: 5},
	} {
		w, slow := Watch{Timeout: 5 * time.Second}, false
		pass := func(d time.Duration) {
			for range d / poll {
				_, err := w.Poll(poll)
				require.NoError(t, err)
				slow = slow || w.SlowReads()
			}
		}
		for range c.requests {
			request := w.BeginRequest()
			for range 100 / c.requests {
				var ops []Op
				for range c.depth {
					ops = append(ops, w.BeginRead())
				}
				pass(c.latency)
				for _, op := range ops {
					w.EndRead(op)
				}
			}
			w.EndRequest(request)
			pass(c.pause)
		}
		assert.Equal(t, c.slow, slow, name)
		pass(poll)
		assert.False(t, w.SlowReads(), "%s: the verdict outlasts the reads", name)
	}
}

func TestRepeatHasNoDeadline(t *testing.T) {
	var w Watch
	var delay time.Duration
	work := func() (err error) {
		for range 3 {
			delay, err = w.Poll(time.Second)
		}
		return err
	}
	require.NoError(t, w.Retry(nil, work))
	assert.Equal(t, 2*time.Second, delay)
	require.NoError(t, w.Repeat(nil, work))
	assert.Zero(t, delay)
}
