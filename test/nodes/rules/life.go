package rules

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/durable"
	"railyard/actors/grain"
)

type (
	// newCounter has renamed Log in Go, dropped Sum, and added Color.
	newCounter struct {
		Sum   durable.Dropped
		Notes []int `json:"Log"`
		Color string
	}
	// paint is Note under another name in Go. It returns the notes.
	paint struct {
		durable.For[newCounter, []int] `durable:"Note"`
		N                              int
		Color                          string
	}
)

var lifeRules = []rule{
	{name: "a durable grain cannot subscribe", check: func(s *site) {
		id := cluster.NewClusterIdentity("a", "counter")
		s.Restart(client) // it does not know the members yet
		require.ErrorIs(s.t, changes.Subscribe(s.ctx, s.node(), "k", id), actors.ErrNotAllowed)
		_, err := cluster.GetCluster(s.node().ActorSystem()).SubscribeByClusterIdentity("changes/k", id)
		require.ErrorIs(s.t, err, actors.ErrNotAllowed)
		require.NoError(s.t, changes.Unsubscribe(s.ctx, s.node(), "k", id))
	}},
	{name: "the mark of a durable kind has no counters", check: func(s *site) {
		var kinds []string
		for _, k := range s.Node(0).Snapshot().Grains {
			kinds = append(kinds, k.Kind)
		}
		require.Contains(s.t, kinds, "counter")
		require.NotContains(s.t, kinds, grain.NoTopics("counter").Kind)
	}},
	{name: "a plain message to a durable grain is logged", check: func(s *site) {
		const line = "a durable grain ignores"
		s.add("a", 1)
		require.NoError(s.t, s.Stop(0))
		require.NotContains(s.t, s.log.String(), line)
		s.Restart(0)
		s.add("a", 1)
		system := s.node().ActorSystem()
		system.Root.Send(cluster.GetCluster(system).Get("a", "counter"), wrapperspb.String("hello"))
		require.Eventually(s.t, func() bool { return strings.Contains(s.log.String(), line) }, time.Minute, 10*time.Millisecond)
	}},
	{name: "a deleted grain leaves nothing, and repeats nothing", prepare: keepingAMinute, check: func(s *site) {
		once := func() int {
			sum, err := s.counters.AskOnce(s.ctx, s.node(), "a", "k", Add{N: 5})
			require.NoError(s.t, err)
			return sum
		}
		once()
		s.do("a", func(t *turn) { t.Remind("r", time.Now().Add(5*time.Second), Note{N: 1}) })
		s.do("a", func(t *turn) {
			t.Send(s.counters, "b", Note{N: 1})
			t.Delete()
		})
		require.Equal(s.t, 5, once())
		time.Sleep(8 * time.Second)
		require.Equal(s.t, Counter{}, s.read("a"))
		require.Equal(s.t, []int{1}, s.read("b").Log)
		s.do("b", (*turn).Delete)
		for range 30 { // it stays active while its row goes
			time.Sleep(5 * time.Second)
			s.read("a")
		}
		if s.rows != nil {
			require.Zero(s.t, s.rows())
		}
		require.Equal(s.t, 1, s.add("a", 1))
		require.Equal(s.t, 6, once(), "the key is forgotten")
		require.Equal(s.t, 1, s.add("b", 1))
	}},
	{name: "an activation that has missed the sweep of its row cannot write", prepare: func(s *site) {
		s.host.Keep, s.host.Idle = time.Second, time.Hour
	}, check: func(s *site) {
		s.add("a", 1)
		s.do("a", (*turn).Delete)
		s.add("b", 1)
		time.Sleep(65 * time.Second)
		var runs atomic.Int64
		s.do("a", func(t *turn) { t.State.Sum = int(runs.Add(1)) })
		require.Equal(s.t, 2, s.read("a").Sum, "the first run had an outdated version")
		require.Equal(s.t, 2, s.add("b", 1))
	}},
	{name: "the receipts of an idle grain expire", prepare: keepingAMinute, check: func(s *site) {
		for range 10 {
			s.add("a", 1)
		}
		time.Sleep(130 * time.Second)
		require.Zero(s.t, s.running("counter"))
		if s.rows != nil {
			require.Equal(s.t, 1, s.rows())
		}
		require.Equal(s.t, 11, s.add("a", 1))
	}},
	{name: "a field can be added, renamed and removed", check: func(s *site) {
		s.add("a", 1)
		s.sendNotes("a", "a", 1)
		old, next := s.host.Kinds, durable.Define[newCounter]("counter")
		next.Handle(func(t *durable.Turn[newCounter], m paint) ([]int, error) {
			t.State.Notes, t.State.Color = append(t.State.Notes, m.N), m.Color
			return t.State.Notes, nil
		})
		deploy := func(kinds durable.Kinds) {
			time.Sleep(time.Second)
			s.host.Kinds = kinds
			s.restartAll()
		}
		deploy(durable.Kinds{next})
		notes, err := next.Ask(s.ctx, s.node(), "a", paint{N: 2})
		require.NoError(s.t, err)
		require.Equal(s.t, []int{1, 2}, notes)
		_, err = next.Ask(s.ctx, s.node(), "b", paint{N: 3, Color: "red"})
		require.NoError(s.t, err)
		deploy(old)
		require.Equal(s.t, Counter{Log: []int{1, 2}}, s.read("a"), "the new field was not used")
		_, err = s.counters.Ask(s.within(time.Second), s.node(), "b", Add{N: 1})
		require.ErrorContains(s.t, err, `unknown object member name "Color"`)
		deploy(durable.Kinds{next})
		notes, err = next.Ask(s.ctx, s.node(), "b", paint{N: 4})
		require.NoError(s.t, err)
		require.Equal(s.t, []int{3, 4}, notes)
	}},
	{name: "busy grains move at once and without an error", check: func(s *site) {
		s.fault.Store(new(func(string) error {
			time.Sleep(20 * time.Millisecond)
			return nil
		}))
		ctx, stop := context.WithCancel(s.ctx)
		var callers sync.WaitGroup
		var added atomic.Int64
		for i := range 16 {
			callers.Go(func() {
				for ; ctx.Err() == nil; added.Add(1) {
					_, err := s.counters.Ask(s.ctx, s.node(), fmt.Sprint(i%4*7919), Add{N: 1})
					assert.NoError(s.t, err)
				}
			})
		}
		for i := range client {
			time.Sleep(time.Second)
			began := time.Now()
			require.NoError(s.t, s.Stop(i))
			require.Less(s.t, time.Since(began), 3*time.Second)
			s.Restart(i)
		}
		time.Sleep(time.Second)
		stop()
		callers.Wait()
		sum := 0
		for i := range 4 {
			sum += s.read(fmt.Sprint(i * 7919)).Sum
		}
		require.EqualValues(s.t, added.Load(), sum)
	}},
}

func (s *site) running(kind string) (grains int) {
	for i := range client {
		for _, k := range s.Node(i).Snapshot().Grains {
			if k.Kind == kind {
				grains += k.Running
			}
		}
	}
	return grains
}
