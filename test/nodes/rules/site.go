// Package rules has the tests of package durable that hold for every store. Its own test runs them in memory, and test/outside/databases
// on SQLite and PostgreSQL. They use only the public API, in virtual time.
package rules

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/actors/topic"
	"railyard/internal/support/bubble"
	"railyard/snapshot"
)

// Open returns an empty store. rows counts what that holds for grains, and is nil if it cannot.
type Open func(t *testing.T) (store *durable.Store, rows func() int)

type (
	// Counter is the state of the kind "counter". Log has the numbers of the notes that it has got.
	Counter struct {
		Sum int
		Log []int
	}
	// Add adds to the sum, and returns it. It fails below zero.
	Add struct {
		durable.For[Counter, int]
		N int
	}
	// Read returns the state.
	Read struct{ durable.For[Counter, Counter] }
	// Note adds to the log.
	Note struct {
		durable.For[Counter, durable.None]
		N int
	}
	// Do runs the site's script.
	Do struct {
		durable.For[Counter, durable.None]
		Text string
	}
	turn = durable.Turn[Counter]
)

var (
	errNegative = errors.New("the sum would be negative")
	errBroken   = errors.New("this note is broken")

	changes = topic.New[Counter]("changes")
)

// site is two members and a client.
type site struct {
	*actorstest.Cluster
	t     *testing.T
	ctx   context.Context
	rows  func() int
	store *durable.Store
	log   keptLog

	counters *durable.Kind[Counter]
	script   atomic.Pointer[func(*turn) error]
	// broken is the number of a note that fails, or 0. fault is the store's.
	broken atomic.Int64
	fault  atomic.Pointer[func(step string) error]
	// host is what a member starts with. Change it only while none does.
	host durable.Host
}

const client = 2

// keptLog is a test whose nodes' log is kept.
type keptLog struct {
	testing.TB
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *keptLog) Output() io.Writer { return l }

func (l *keptLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *keptLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// rule is one test. prepare may be nil.
type rule struct {
	name    string
	prepare func(*site)
	check   func(*site)
}

// Run runs all tests.
func Run(t *testing.T, open Open) {
	for _, list := range [][]rule{callRules, workRules, lifeRules} {
		for _, r := range list {
			t.Run(r.name, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { r.check(newSite(t, open, r.prepare)) }) })
		}
	}
}

func newSite(t *testing.T, open Open, prepare func(*site)) *site {
	s := &site{t: t, ctx: t.Context()}
	s.log.TB = t
	s.store, s.rows = open(t)
	s.store.Fault = func(step string) error {
		if f := s.fault.Load(); f != nil {
			return (*f)(step)
		}
		return nil
	}
	s.define()
	s.host = durable.Host{Store: s.store, Kinds: durable.Kinds{s.counters}}
	if prepare != nil {
		prepare(s)
	}
	s.Cluster = actorstest.NewGrains(&s.log, actorstest.Grains{Members: 2, Clients: 1, Join: s.join}, actorstest.Rails(1))
	return s
}

func (s *site) join(n *actorstest.Node, cfg membership.Config) (err error) {
	if n.Index == client {
		_, err = membership.Join(n.Node, "site", cfg)
	} else {
		_, err = s.host.Join(n.Node, "site", cfg)
	}
	return err
}

func (s *site) define() {
	s.counters = durable.Define[Counter]("counter")
	s.counters.Publishes(changes)
	s.counters.Handle(func(t *turn, m Add) (int, error) {
		if t.State.Sum += m.N; t.State.Sum < 0 {
			return 0, fmt.Errorf("adding %d: %w", m.N, errNegative)
		}
		return t.State.Sum, nil
	})
	s.counters.View(func(_ context.Context, c Counter, _ Read) (Counter, error) { return c, nil })
	s.counters.Handle(func(t *turn, m Note) (durable.None, error) {
		if t.State.Log = append(t.State.Log, m.N); int64(m.N) == s.broken.Load() {
			return durable.None{}, errBroken
		}
		return durable.None{}, nil
	})
	s.counters.Handle(func(t *turn, _ Do) (durable.None, error) { return durable.None{}, (*s.script.Load())(t) })
}

func (s *site) node() *actors.Node { return s.Node(client).Node }

func (s *site) add(identity string, n int) int {
	s.t.Helper()
	sum, err := s.counters.Ask(s.ctx, s.node(), identity, Add{N: n})
	require.NoError(s.t, err)
	return sum
}

func (s *site) read(identity string) Counter {
	s.t.Helper()
	c, err := s.counters.Ask(s.ctx, s.node(), identity, Read{})
	require.NoError(s.t, err)
	return c
}

// try runs a script in a turn of a grain.
func (s *site) try(identity string, script func(*turn) error) error {
	s.script.Store(&script)
	_, err := s.counters.Ask(s.ctx, s.node(), identity, Do{})
	return err
}

func (s *site) do(identity string, script func(*turn)) {
	s.t.Helper()
	require.NoError(s.t, s.try(identity, func(t *turn) error {
		script(t)
		return nil
	}))
}

// failing has the store fail so many times at a step.
func (s *site) failing(at string, times int64) {
	var count atomic.Int64
	s.fault.Store(new(func(step string) error {
		if strings.HasPrefix(at, "*") || step == at {
			if count.Add(1) <= times {
				return errors.New("the disk is on fire")
			}
		}
		return nil
	}))
}

// restartAll starts the members anew, so that only the store is left.
func (s *site) restartAll() {
	for i := range client {
		s.Kill(i)
	}
	for i := range client {
		s.Restart(i)
	}
	time.Sleep(3 * time.Second)
}

func (s *site) status() snapshot.Store { return s.Node(0).Snapshot().Store }

func (s *site) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.ctx, d)
	s.t.Cleanup(cancel)
	return ctx
}
