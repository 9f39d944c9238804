package topic_test

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/membership"
	"railyard/actors/topic"
	"railyard/discovery"
	"railyard/internal/support/bubble"
)

const client = 3

// event is in no Config.JSONTypes.
type event struct {
	Number int
	Text   string
}

var events = topic.New[event]("events")

// site is three members and a client, in virtual time. The fields before Cluster are its settings.
type site struct {
	configure func(node int, cfg *actors.Config)
	reader    func() *actor.Props // the grains of the kind "reader"
	kinds     []*cluster.Kind

	*actorstest.Cluster
	t        *testing.T
	ctx      context.Context
	clusters [client + 1]*cluster.Cluster
	log      keptLog
}

// keptLog is a test whose nodes' log is kept.
type keptLog struct {
	testing.TB
	mu   sync.Mutex
	text strings.Builder
}

func (l *keptLog) Output() io.Writer { return l }

func (l *keptLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *keptLog) String() string {
	time.Sleep(time.Second) // lines are written from a queue
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (s *site) run(t *testing.T, test func(t *testing.T)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // protoactor's clusters in one process share a random source that has no lock
	bubble.Test(t, func(t *testing.T) {
		s.t, s.ctx, s.log.TB = t, t.Context(), t
		s.Cluster = actorstest.New(&s.log, client+1, actorstest.Rails(1), actorstest.Links(time.Millisecond, 0),
			actorstest.Configure(func(i int, cfg *actors.Config) {
				if cfg.Setup = func(n *actors.Node) error { return s.join(i, n) }; s.configure != nil {
					s.configure(i, cfg)
				}
			}))
		time.Sleep(3 * time.Second)
		test(t)
	})
}

func (s *site) join(i int, n *actors.Node) (err error) {
	var options []cluster.ConfigOption
	if i != client {
		props := actor.PropsFromFunc(func(actor.Context) {})
		if s.reader != nil {
			props = s.reader()
		}
		options = append(options, cluster.WithKinds(append(slices.Clip(s.kinds), cluster.NewKind("reader", props))...))
	}
	seeds := discovery.Static("node0-rail0:7400", "node1-rail0:7400")
	s.clusters[i], err = membership.Join(n, "site", membership.Config{Seeds: seeds, Quorum: 2}, options...)
	return err
}

func (s *site) node(i int) *actors.Node { return s.Node(i).Node }

// namesOn returns names that a member owns after that prefix, while all three are there.
func (s *site) namesOn(member int, prefix string, count int) (names []string) {
	owners := cluster.NewRendezvous()
	var members cluster.Members
	for i := range client {
		members = append(members, &cluster.Member{Id: fmt.Sprint(i), Host: fmt.Sprint("node", i, "-rail0"), Port: 7400, Kinds: []string{"any"}})
	}
	owners.UpdateMembers(members)
	for i := 0; len(names) < count; i++ {
		if name := fmt.Sprint(i, "-name"); owners.GetByClusterIdentity(cluster.NewClusterIdentity(prefix+name, "any")) == s.Address(member, 0) {
			names = append(names, name)
		}
	}
	return names
}

// keyOn returns a key of events whose topic is on a member.
func (s *site) keyOn(member int) string { return s.namesOn(member, "events/", 1)[0] }

func (s *site) grainOn(member int) *cluster.ClusterIdentity {
	return cluster.NewClusterIdentity(s.namesOn(member, "", 1)[0], "reader")
}

// publish publishes the numbers from first up to end, from node 0.
func (s *site) publish(key string, first, end, size int) {
	for number := first; number < end; number++ {
		require.NoError(s.t, events.Publish(s.ctx, s.node(0), key, event{number, strings.Repeat("x", size)}))
	}
}

func (s *site) spawn(node int, receive actor.ReceiveFunc, options ...actor.PropsOption) *actor.PID {
	return s.Node(node).System.Root.Spawn(actor.PropsFromFunc(receive, options...))
}

// inbox has what a subscriber has got. It is safe for concurrent use.
type inbox struct {
	// work runs after each event, unless it is nil.
	work func(c actor.Context, number int)

	mu      sync.Mutex
	numbers []int // with a -1 for each publication that a gap stands for
	gaps    []*topic.Gap
}

func (in *inbox) Receive(c actor.Context) {
	if e, ok := in.add(c.Message()).(event); ok && in.work != nil {
		in.work(c, e.Number)
	}
}

func (in *inbox) add(message any) any {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch m := message.(type) {
	case event:
		in.numbers = append(in.numbers, m.Number)
	case *topic.Gap:
		in.numbers, in.gaps = append(in.numbers, slices.Repeat([]int{-1}, int(max(m.Missed, 0)))...), append(in.gaps, m)
	}
	return message
}

// requireAll wants the numbers up to end, each in its place or covered by a gap. It returns the gaps.
func (in *inbox) requireAll(t *testing.T, end int) []*topic.Gap {
	t.Helper()
	in.mu.Lock()
	defer in.mu.Unlock()
	require.Len(t, in.numbers, end)
	for i, number := range in.numbers {
		if number >= 0 {
			require.Equal(t, i, number)
		}
	}
	return in.gaps
}

// taking is work that takes that long, until the test ends.
func (s *site) taking(d time.Duration) func(actor.Context, int) {
	return func(actor.Context, int) {
		select {
		case <-time.After(d):
		case <-s.ctx.Done():
		}
	}
}

// stuckAt is work that takes 20 s for one number.
func (s *site) stuckAt(number int) func(actor.Context, int) {
	return func(c actor.Context, got int) {
		if got == number {
			s.taking(20*time.Second)(c, got)
		}
	}
}

// smallMemory makes a log full at 512 KiB.
func smallMemory(_ int, cfg *actors.Config) {
	cfg.MaxMemory, cfg.MaxMessage, cfg.StreamWindow = 4<<20, 256<<10, 256<<10
}

func (s *site) lost(node int) (count uint64) {
	for _, lost := range s.node(node).Snapshot().Actors.Lost {
		count += lost
	}
	return count
}
