package local

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// recorder is a Sink whose mailbox the test fills and empties.
type recorder struct {
	full  atomic.Bool
	limit int
	got   chan string
}

func (r *recorder) Full() (full bool, limit int) { return r.full.Load(), r.limit }

func (r *recorder) Take(m int, as Disposition) {
	r.got <- fmt.Sprint([]string{"user", "system", "dropped"}[as], m)
}

func (r *recorder) taken() (all []string) {
	for time.Sleep(time.Second); len(r.got) > 0; {
		all = append(all, <-r.got)
	}
	return all
}

func TestQueueKeepsOrderAndLetsSystemMessagesPassAFullMailbox(t *testing.T) {
	for limit, want := range map[int][2][]string{
		0: {{"system3"}, {"user0", "user1", "user2"}},
		2: {{"dropped0", "system3"}, {"user1", "user2"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var q Queue[int]
			sink := &recorder{limit: limit, got: make(chan string, 4)}
			sink.full.Store(true)
			for i := range 3 {
				q.Add(sink, i, AsUser)
			}
			time.Sleep(time.Second)
			q.Add(sink, 3, AsSystem)
			require.Equal(t, want[0], sink.taken())
			require.True(t, q.Busy())

			sink.full.Store(false)
			require.Equal(t, want[1], sink.taken())
			require.False(t, q.Busy())
		})
	}
}
