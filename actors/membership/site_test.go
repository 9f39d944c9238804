package membership_test

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
)

const grains = 30

// settings are those of one member.
type settings struct {
	membership.Config
	name   string
	kinds  []string
	client bool
	absent bool // the node runs no cluster
	others []*cluster.Kind
}

// site is a cluster of three nodes in virtual time, whose grains answer with their member's address.
type site struct {
	*actorstest.Cluster
	t        *testing.T
	change   func(i int, s *settings)
	clusters [3]*cluster.Cluster
	clients  [3]bool
	logs     [3]*observer.ObservedLogs
	running  [3]atomic.Int64 // grains
	output   output
}

// output is a test whose log is kept.
type output struct {
	testing.TB
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Output() io.Writer { return o }

func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(line)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// onSite runs a test once the members have had time to meet. change may be nil.
func onSite(t *testing.T, change func(int, *settings), test func(*site), options ...actorstest.Option) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // protoactor's clusters in one process share a random source that has no lock
	bubble.Test(t, func(t *testing.T) {
		s := &site{t: t, change: change, output: output{TB: t}}
		s.Cluster = actorstest.New(&s.output, 3, append(options, actorstest.Links(time.Millisecond, 0), actorstest.Setup(s.join),
			actorstest.Configure(func(i int, cfg *actors.Config) {
				core, logs := observer.New(zap.InfoLevel)
				cfg.Logger = zap.New(core)
				s.logs[i] = logs
			}))...)
		time.Sleep(time.Second)
		test(s)
	})
}

func (s *site) join(n *actorstest.Node) {
	set := settings{name: "shop", kinds: []string{"cart"},
		Seeds: discovery.Static("node0-rail0:7400,node0-rail1:7400", "node1-rail0:7400"), Quorum: 2}
	if s.change != nil {
		s.change(n.Index, &set)
	}
	if set.absent {
		return
	}
	provider, err := membership.New(n.Node, set.Config)
	require.NoError(s.t, err)
	kinds := set.others
	for _, name := range set.kinds {
		kinds = append(kinds, cluster.NewKind(name, actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				s.running[n.Index].Add(1)
			case *actor.Stopped:
				s.running[n.Index].Add(-1)
			case []byte:
				c.Respond([]byte(n.Address()))
			}
		})))
	}
	c := cluster.New(n.System, cluster.Configure(set.name, provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node),
		cluster.WithKinds(kinds...)))
	s.clusters[n.Index] = c
	s.clients[n.Index] = set.client
	if set.client {
		c.StartClient()
	} else {
		c.StartMember()
	}
}

func (s *site) ask(from, id int, kind string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Second)
	defer cancel()
	home, err := grain.Ask[[]byte](ctx, s.Node(from).Node, s.clusters[from], fmt.Sprint(id*7919, "-cart"), kind, []byte("where"))
	return string(home), err
}

// homes calls all grains, and returns on how many members they are.
func (s *site) homes(from int, kind string) int {
	s.t.Helper()
	homes := make(map[string]bool)
	for id := range grains {
		home, err := s.ask(from, id, kind)
		require.NoError(s.t, err)
		homes[home] = true
	}
	return len(homes)
}

// loggedOnce returns the fields of the only line with the text in a node's log.
func (s *site) loggedOnce(node int, text string) string {
	s.t.Helper()
	lines := s.logs[node].FilterMessageSnippet(text).All()
	require.Len(s.t, lines, 1, text)
	return fmt.Sprint(lines[0].ContextMap())
}
