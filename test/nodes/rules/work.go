package rules

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
)

func upTo(last int) (numbers []int) {
	for n := range last {
		numbers = append(numbers, n+1)
	}
	return numbers
}

func (s *site) sendNotes(from, to string, numbers ...int) {
	s.t.Helper()
	s.do(from, func(t *turn) {
		for _, n := range numbers {
			t.Send(s.counters, to, Note{N: n})
		}
	})
}

var workRules = []rule{
	{name: "messages arrive once and in order", check: func(s *site) {
		s.failing("committed", 2)
		s.sendNotes("a", "b", upTo(600)...)
		s.sendNotes("a", "b", 601)
		s.sendNotes("b", "b", 602)
		time.Sleep(3 * time.Second)
		log := s.read("b").Log
		require.ElementsMatch(s.t, upTo(602), log)
		require.Equal(s.t, upTo(601), slices.DeleteFunc(log, func(n int) bool { return n == 602 }), "each sender has its own order")
		s.sendNotes("a", "c", 1)
		time.Sleep(50 * time.Millisecond)
		require.Equal(s.t, []int{1}, s.read("c").Log, "it waits for no poll")
	}},
	{name: "any text survives a commit of many rows", check: func(s *site) {
		texts := []string{`"`, `\`, `\"`, `a\`, `","`, `{a,b}`, `NULL`, ` a `, "a\nb", `'`, `$1`, `...`, `%d`, `é`}
		s.do(`\",`, func(t *turn) {
			for i, text := range texts {
				t.Send(s.counters, text, Note{N: i + 1})
				t.Remind(text, time.Now().Add(time.Duration(i)*time.Millisecond), Note{N: i + 1})
			}
		})
		time.Sleep(3 * time.Second)
		s.restartAll()
		require.Equal(s.t, upTo(len(texts)), s.read(`\",`).Log)
		for i, text := range texts {
			require.Equal(s.t, []int{i + 1}, s.read(text).Log, text)
		}
	}},
	{name: "reminders fire once and on time", prepare: keepingAMinute, check: func(s *site) {
		s.do("a", func(t *turn) {
			t.Remind("soon", time.Now().Add(200*time.Millisecond), Note{N: 1})
			t.Remind("later", time.Now().Add(time.Second), Note{N: -1})
			t.Remind("later", time.Now().Add(30*time.Second), Note{N: 2})
			t.Remind("never", time.Now().Add(5*time.Second), Note{N: -2})
		})
		s.do("a", func(t *turn) { t.Cancel("never") })
		time.Sleep(150 * time.Millisecond)
		require.Empty(s.t, s.read("a").Log)
		time.Sleep(100 * time.Millisecond)
		require.Equal(s.t, []int{1}, s.read("a").Log)
		began := time.Now()
		s.restartAll()
		time.Sleep(29*time.Second - time.Since(began))
		require.Equal(s.t, []int{1}, s.read("a").Log)
		time.Sleep(2750 * time.Millisecond)
		require.Equal(s.t, []int{1, 2}, s.read("a").Log)
	}},
	{name: "a failing message blocks only its pair, until it is dropped", check: func(s *site) {
		s.broken.Store(2)
		s.sendNotes("a", "b", 1, 2, 3)
		time.Sleep(time.Second)
		s.sendNotes("a", "b", 4)
		s.sendNotes("c", "b", 9)
		time.Sleep(12 * time.Second)
		require.Equal(s.t, []int{1, 9}, s.read("b").Log)
		require.Contains(s.t, s.log.String(), errBroken.Error())
		require.Equal(s.t, 1, s.status().Failing)
		f := s.status().Failures[0]
		require.Equal(s.t, []string{"counter/b", "counter/a", "Note", errBroken.Error()}, []string{f.Grain, f.Sender, f.Type, f.Error})
		require.NoError(s.t, s.Node(1).Drop(s.ctx, f.ID))
		require.Error(s.t, s.Node(1).Drop(s.ctx, f.ID))
		time.Sleep(7 * time.Second)
		require.Equal(s.t, []int{1, 9, 3, 4}, s.read("b").Log)
		require.Zero(s.t, s.status().Failing)
	}},
	{name: "work that is dropped during its retry takes no effect", check: func(s *site) {
		for grain, add := range map[string]func(*turn){
			"message":  func(t *turn) { t.Send(s.counters, "message", Do{}) },
			"reminder": func(t *turn) { t.Remind("r", time.Now(), Do{}) },
		} {
			var runs atomic.Int64
			retrying, dropped := make(chan struct{}), make(chan struct{})
			require.NoError(s.t, s.try(grain, func(t *turn) error {
				switch runs.Add(1) {
				case 1:
					add(t)
					return nil
				case 2:
					return errBroken
				}
				close(retrying)
				<-dropped
				t.State.Sum++
				return nil
			}))
			<-retrying
			require.NoError(s.t, s.Node(0).Drop(s.ctx, s.status().Failures[0].ID))
			close(dropped)
			time.Sleep(7 * time.Second)
			require.Zero(s.t, s.read(grain).Sum, grain)
		}
	}},
	{name: "a failing reminder is repeated until it succeeds", check: func(s *site) {
		s.broken.Store(1)
		s.do("a", func(t *turn) {
			t.Remind("broken", time.Now(), Note{N: 1})
			t.Remind("fine", time.Now().Add(time.Millisecond), Note{N: 2})
		})
		time.Sleep(8 * time.Second)
		require.Equal(s.t, "broken", s.status().Failures[0].Reminder)
		s.broken.Store(0)
		time.Sleep(9 * time.Second)
		require.Equal(s.t, []int{2, 1}, s.read("a").Log)
		require.Zero(s.t, s.status().Failing)
	}},
	{name: "a slow handler is not failing", check: func(s *site) {
		s.do("a", func(t *turn) { t.Remind("slow", time.Now().Add(time.Second), Do{}) })
		s.script.Store(new(func(t *turn) error {
			time.Sleep(25 * time.Second)
			t.State.Sum++
			return nil
		}))
		time.Sleep(24 * time.Second)
		require.Zero(s.t, s.status().Failing)
		require.Equal(s.t, 1, s.read("a").Sum)
	}},
	{name: "calls that send wait for a full outbox", check: func(s *site) {
		s.broken.Store(1)
		s.sendNotes("a", "b", upTo(1024)...)
		s.script.Store(new(func(t *turn) error {
			t.Send(s.counters, "b", Note{N: 1025})
			return nil
		}))
		_, err := s.counters.Ask(s.within(time.Second), s.node(), "a", Do{})
		require.ErrorContains(s.t, err, "1024 of the grain's messages are undelivered")
		require.Equal(s.t, 1, s.add("a", 1))
		s.broken.Store(0)
		s.sendNotes("a", "b", 1025)
		time.Sleep(3 * time.Second)
		require.Equal(s.t, upTo(1025), s.read("b").Log)
	}},
	{name: "a removed kind is reported and starves nobody", check: func(s *site) {
		removed := durable.Define[Counter]("removed")
		for sender := range 5 {
			s.do(fmt.Sprint(sender), func(t *turn) {
				for i := range 1000 {
					t.Send(removed, fmt.Sprint(sender, "-", i), Note{})
				}
			})
		}
		s.do("a", func(t *turn) { t.Remind("r", time.Now().Add(12*time.Second), Note{N: 1}) })
		time.Sleep(14 * time.Second)
		require.Equal(s.t, []int{1}, s.read("a").Log)
		require.Equal(s.t, 1000, s.status().Failing)
		require.Equal(s.t, "no member runs the kind removed", s.status().Failures[0].Error)
		require.NoError(s.t, s.Node(0).Drop(s.ctx, s.status().Failures[0].ID))
		require.Contains(s.t, s.log.String(), "a kind that no member runs")
	}},
	{name: "events follow their commit, and may repeat in order", check: func(s *site) {
		ctx, stop := context.WithCancel(s.ctx)
		defer stop()
		events, err := changes.Follow(ctx, s.node(), "k")
		require.NoError(s.t, err)
		publish := func(t *turn) {
			t.State.Sum++
			t.Publish(changes, "k", t.State)
		}
		s.failing("commit", 1)
		s.do("a", publish)
		time.Sleep(time.Second)
		require.Error(s.t, s.try("a", func(t *turn) error {
			publish(t)
			return errBroken
		}))
		s.do("a", func(t *turn) {
			publish(t)
			publish(t)
			s.fault.Store(failingSecondCommit())
		})
		time.AfterFunc(5*time.Second, stop)
		var sums []int
		for e, err := range events {
			require.NoError(s.t, err)
			sums = append(sums, e.Sum)
		}
		require.Equal(s.t, []int{1, 2, 3, 2, 3}, sums)
	}},
}

// failingSecondCommit fails the commit after the current turn's.
func failingSecondCommit() *func(string) error {
	commits := make(chan error, 2)
	commits <- nil
	commits <- errBroken
	close(commits)
	return new(func(step string) error {
		if step == "commit" {
			return <-commits
		}
		return nil
	})
}
