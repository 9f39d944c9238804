package inlet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/inbound"
)

func TestRequestsDuringARestShareOnePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var goroutines atomic.Int32
		start := func(f func()) bool {
			goroutines.Add(1)
			go f()
			return true
		}
		table := NewTable(&Node{Go: start}, inbound.Config{Limit: 1 << 30, Window: 1 << 20})
		table.governor.restEnd = time.Now().Add(100 * time.Millisecond)
		for range 99 {
			table.planSoon()
			time.Sleep(time.Millisecond)
		}
		require.True(t, table.governor.due.Load())
		time.Sleep(2 * time.Millisecond)
		require.False(t, table.governor.due.Load(), "the plan follows the rest")
		require.EqualValues(t, 2, goroutines.Load(), "one has set the timer, and one has planned")
	})
}
