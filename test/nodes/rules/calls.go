package rules

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
	"railyard/rma"
)

var callRules = []rule{
	{name: "state outlasts all members", check: func(s *site) {
		const odd = "ä/'\"$1 %d ..."
		require.Equal(s.t, 5, s.add(odd, 5))
		s.restartAll()
		require.Equal(s.t, 7, s.add(odd, 2))
		require.Zero(s.t, s.read("other").Sum)
	}},
	{name: "a failed turn changes nothing", check: func(s *site) {
		s.add("a", 1)
		_, err := s.counters.Ask(s.ctx, s.node(), "a", Add{N: -2})
		require.ErrorIs(s.t, err, errNegative)
		require.EqualError(s.t, err, "adding -2: the sum would be negative")
		require.ErrorAs(s.t, err, new(*durable.Error))
		require.ErrorIs(s.t, s.try("a", func(t *turn) error {
			t.State.Sum++
			t.Send(s.counters, "b", Note{N: 1})
			t.Remind("r", time.Now(), Note{N: 2})
			panic("a bug \x00\xff")
		}), durable.ErrPanic)
		time.Sleep(3 * time.Second)
		require.Equal(s.t, Counter{Sum: 1}, s.read("a"))
		require.Empty(s.t, s.read("b").Log)
		require.Contains(s.t, s.log.String(), "a durable handler has panicked")
	}},
	{name: "a commit that lands after failing is not repeated", check: func(s *site) {
		s.failing("committed", 3)
		for want := 1; want <= 4; want++ {
			require.Equal(s.t, want, s.add("a", 1))
		}
	}},
	{name: "concurrent calls share commits", check: func(s *site) {
		var commits atomic.Int64
		s.fault.Store(new(func(step string) error {
			if step == "commit" {
				commits.Add(1)
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		}))
		var callers sync.WaitGroup
		for i := range 400 {
			callers.Go(func() {
				_, err := s.counters.AskOnce(s.ctx, s.node(), fmt.Sprint(i%100), fmt.Sprint(i), Add{N: 1})
				assert.NoError(s.t, err)
			})
		}
		callers.Wait()
		require.Less(s.t, commits.Load(), int64(100))
		for i := range 100 {
			require.Equal(s.t, 4, s.read(fmt.Sprint(i)).Sum)
		}
	}},
	{name: "a key gets its first answer for good", prepare: keepingAMinute, check: func(s *site) {
		once := func(key string, n int) (int, error) { return s.counters.AskOnce(s.ctx, s.node(), "a", key, Add{N: n}) }
		for round := range 2 {
			_, err := once("refused", -1)
			require.ErrorIs(s.t, err, errNegative, "also once the sum would cover it")
			sum, err := once("k\x00\xff", 3)
			require.NoError(s.t, err)
			require.Equal(s.t, 3, sum)
			_, err = once("k\x00\xff", 4)
			require.ErrorIs(s.t, err, durable.ErrKeyReused)
			require.Equal(s.t, 4+round, s.add("a", 1))
			time.Sleep(150 * time.Second)
		}
	}},
	{name: "a kind can forget keys", prepare: func(s *site) { s.counters.KeepKeys(10 * time.Second) }, check: func(s *site) {
		for _, want := range []int{1, 1, 2} {
			sum, err := s.counters.AskOnce(s.ctx, s.node(), "a", "k", Add{N: 1})
			require.NoError(s.t, err)
			require.Equal(s.t, want, sum)
			time.Sleep(6 * time.Second)
		}
	}},
	{name: "a temporary error leaves no receipt", check: func(s *site) {
		errBusy := errors.New("the supplier is busy")
		var busy atomic.Bool
		busy.Store(true)
		s.script.Store(new(func(t *turn) error {
			if t.State.Sum++; busy.Load() {
				return durable.Temporary(errBusy)
			}
			return nil
		}))
		_, err := s.counters.AskOnce(s.within(time.Second), s.node(), "a", "k", Do{})
		require.ErrorIs(s.t, err, errBusy)
		require.ErrorIs(s.t, err, context.DeadlineExceeded)
		require.NotErrorAs(s.t, err, new(*durable.Error))
		time.AfterFunc(time.Second, func() { busy.Store(false) })
		_, err = s.counters.AskOnce(s.ctx, s.node(), "a", "k", Do{})
		require.NoError(s.t, err)
		require.Equal(s.t, 1, s.read("a").Sum)
	}},
	{name: "a handler has the caller's deadline", check: func(s *site) {
		ctx := s.within(2 * time.Second)
		ended := make(chan time.Time, 1)
		s.script.Store(new(func(t *turn) error {
			<-t.Context().Done()
			ended <- time.Now()
			return t.Context().Err()
		}))
		_, err := s.counters.AskOnce(ctx, s.node(), "a", "k", Do{})
		require.ErrorIs(s.t, err, context.DeadlineExceeded)
		deadline, _ := ctx.Deadline()
		require.WithinDuration(s.t, deadline, <-ended, 100*time.Millisecond)
		s.script.Store(new(func(*turn) error { return nil }))
		_, err = s.counters.AskOnce(s.ctx, s.node(), "a", "k", Do{})
		require.NoError(s.t, err, "the timeout has left no receipt")
	}},
	{name: "limits fail at once", check: func(s *site) {
		began := time.Now()
		large := Do{Text: strings.Repeat("x", 128<<10)}
		_, err := s.counters.Ask(s.ctx, s.node(), "a", large)
		require.ErrorIs(s.t, err, rma.ErrTooLarge)
		_, err = s.counters.AskOnce(s.ctx, s.node(), "a", strings.Repeat("k", 1025), Add{})
		require.ErrorIs(s.t, err, rma.ErrTooLarge)
		_, err = s.counters.Ask(s.ctx, s.node(), "a\x00", Add{})
		require.ErrorIs(s.t, err, rma.ErrMalformed)
		_, err = s.counters.Ask(s.ctx, s.node(), "a", Do{Text: "\xff"})
		require.ErrorIs(s.t, err, rma.ErrMalformed)
		for _, script := range []func(*turn){
			func(t *turn) { t.State.Log = make([]int, 1<<20) },
			func(t *turn) { t.Send(s.counters, "b", large) },
			func(t *turn) { t.Remind(strings.Repeat("r", 257), time.Now(), Note{}) },
			func(t *turn) {
				for range 1025 {
					t.Send(s.counters, "b", Note{N: 1})
				}
			},
		} {
			require.ErrorIs(s.t, s.try("a", func(t *turn) error {
				script(t)
				return nil
			}), rma.ErrTooLarge)
		}
		require.Less(s.t, time.Since(began), time.Second)
		require.Equal(s.t, Counter{}, s.read("b"))
		longest := strings.Repeat("ü", 495)
		s.do(longest, func(t *turn) { t.Send(s.counters, strings.Repeat("ö", 495), Note{N: 1}) })
	}},
	{name: "a member without its store is not ready and serves nothing stale", check: func(s *site) {
		s.add("a", 1)
		s.failing("*", 1<<40)
		time.Sleep(3 * time.Second)
		require.Contains(s.t, s.status().Unusable, "the disk is on fire")
		require.Contains(s.t, s.log.String(), "the durable store is unreachable")
		_, err := s.counters.Ask(s.within(time.Second), s.node(), "a", Read{})
		require.ErrorContains(s.t, err, "the disk is on fire")
		time.AfterFunc(5*time.Second, func() { s.fault.Store(nil) })
		require.Equal(s.t, 2, s.add("a", 1))
		time.Sleep(3 * time.Second)
		require.Empty(s.t, s.status().Unusable)
	}},
}

func keepingAMinute(s *site) { s.host.Keep, s.host.Idle = time.Minute, 10*time.Second }
