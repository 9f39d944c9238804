package rules

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
	"railyard/internal/support/bubble"
)

// Fill stores one of everything, for the fixture of a new format.
func Fill(t *testing.T, open Open) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, open, nil)
		_, err := s.counters.AskOnce(s.ctx, s.node(), "a", "refused", Add{N: -1})
		require.ErrorIs(t, err, errNegative)
		for _, identity := range []string{"a", "deleted"} {
			_, err = s.counters.AskOnce(s.ctx, s.node(), identity, "key", Add{N: 5})
			require.NoError(t, err)
		}
		s.do("deleted", (*turn).Delete)
		s.broken.Store(2)
		s.sendNotes("a", "b", 1, 2, 3)
		time.Sleep(time.Second)
		s.do("a", func(t *turn) {
			t.Remind("later", time.Now().Add(20*time.Second), Note{N: 7})
			t.Publish(changes, "k", t.State)
			s.fault.Store(new(func(step string) error {
				if step == "committed" {
					s.failing("*", 1<<40) // the event stays in the store
				}
				return nil
			}))
		})
	})
}

// CheckFixture requires that all that Fill has stored is there, and works.
func CheckFixture(t *testing.T, open Open) {
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, open, func(s *site) { s.failing("poll", 1<<40) })
		ctx, stop := context.WithTimeout(s.ctx, 30*time.Second)
		defer stop()
		events, err := changes.Follow(ctx, s.node(), "k")
		require.NoError(t, err)
		s.fault.Store(nil)
		var sums []int
		for e, err := range events {
			require.NoError(t, err)
			sums = append(sums, e.Sum)
		}
		require.Equal(t, []int{5}, sums)
		require.Equal(t, []int{1, 2, 3}, s.read("b").Log)
		_, err = s.counters.AskOnce(s.ctx, s.node(), "a", "refused", Add{N: -1})
		require.ErrorIs(t, err, errNegative)
		_, err = s.counters.AskOnce(s.ctx, s.node(), "a", "key", Add{N: 6})
		require.ErrorIs(t, err, durable.ErrKeyReused)
		for _, identity := range []string{"a", "deleted"} {
			sum, err := s.counters.AskOnce(s.ctx, s.node(), identity, "key", Add{N: 5})
			require.NoError(t, err)
			require.Equal(t, 5, sum)
		}
		require.Equal(t, Counter{Sum: 5, Log: []int{7}}, s.read("a"))
		require.Equal(t, Counter{}, s.read("deleted"))
	})
}
