//go:build !race

// Protoactor's cluster has data races of its own, in its topology and its block list.

package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/snapshot"
	"railyard/test/internal/counters"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	members  = 5
	patience = 30 * time.Second
	// callEvery makes 500 calls a second while one member is away.
	callEvery = 8 * time.Millisecond

	stateCommand nodeproc.Command[nodeproc.None, snapshot.Cluster] = "state"
	loadCommand  nodeproc.Command[int, nodeproc.None]              = "load"  // calls the counters below that number from now on
	sweepCommand nodeproc.Command[int, nodeproc.None]              = "sweep" // returns when each of those has answered
	nodeCommand  nodeproc.Command[nodeproc.None, snapshot.Node]    = "node"
	tryCommand   nodeproc.Command[int, string]                     = "try"   // calls that counter once, and returns the error
	drainCommand nodeproc.Command[int, nodeproc.None]              = "drain" // returns when the open calls have ended
	callEvent    nodeproc.Event[result]                            = "call"
)

var rootless error

func TestMain(m *testing.M) {
	nodeproc.Serve(startMember)
	rootless = lab.Enter()
	m.Run()
}

type settings struct {
	Index                int
	ClientPort           int    // 0 for a member
	Store                string // a directory
	Stranger             bool   // it is the only member of another cluster
	Seeds                []int  // hosts
	Quorum               int
	Authority, Cert, Key []byte
}

// result is the end of one call.
type result struct {
	increment
	Took  time.Duration
	Error string
}

type increment struct{ Grain, Value int }

func host(member, nic int) string { return fmt.Sprintf("10.%d.0.%d", nic+1, member+1) }

type member struct {
	counters.App
	server   *nodeproc.Server
	client   bool
	settings settings
	open     sync.RWMutex // each call holds it for reading
	loaded   atomic.Int64 // how many counters get calls
	stop     atomic.Bool
	load     sync.WaitGroup
}

func startMember(server *nodeproc.Server, s settings) (string, error) {
	certificate, err := tls.X509KeyPair(s.Cert, s.Key)
	if err != nil {
		return "", err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(s.Authority)
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", s.Index)
	}))
	m := &member{Store: s.Store, server: server, client: s.ClientPort != 0, settings: s}
	port := fmt.Sprint(":", cmp.Or(s.ClientPort, 7400))
	node, err := actors.Start(system, actors.Config{
		Rails:      []rail.Binding{rail.TCP(host(s.Index, 0) + port), rail.TCP(host(s.Index, 1) + port)},
		TLS:        &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: pool, ClientCAs: pool, MinVersion: tls.VersionTLS13},
		RequireTLS: true,
		Errors:     map[string]error{"stale": counters.ErrStale},
		Setup:      m.join,
	})
	if err != nil {
		return "", err
	}
	stateCommand.Handle(server, func(nodeproc.None) (snapshot.Cluster, error) { return node.Snapshot().Cluster, nil })
	loadCommand.Handle(server, m.startLoad)
	sweepCommand.Handle(server, m.sweep)
	nodeCommand.Handle(server, func(nodeproc.None) (snapshot.Node, error) { return node.Snapshot(), nil })
	tryCommand.Handle(server, m.try)
	drainCommand.Handle(server, m.drain)
	server.OnStop = m.leave
	return node.Address(), nil
}

func (m *member) join(n *actors.Node) error {
	var seeds []string
	for _, i := range m.settings.Seeds {
		seeds = append(seeds, host(i, 0)+":7400,"+host(i, 1)+":7400")
	}
	name, cfg := "lab", membership.Config{Seeds: discovery.Static(seeds...), Quorum: m.settings.Quorum}
	if m.settings.Stranger {
		name, cfg = "staging", membership.Config{Seeds: discovery.Static(n.Address()), Quorum: 1}
	}
	provider, err := membership.New(n, cfg)
	if err != nil {
		return err
	}
	m.Node = n
	m.Cluster = cluster.New(n.ActorSystem(),
		cluster.Configure(name, provider, grain.Lookup(n), actors.ClusterRemote(n), cluster.WithKinds(m.Kind())))
	if m.client {
		m.Cluster.StartClient()
	} else {
		m.Cluster.StartMember()
	}
	return nil
}

func (m *member) call(number int) error {
	m.open.RLock()
	defer m.open.RUnlock()
	began := time.Now()
	value, err := m.Add(context.Background(), number)
	r := result{increment: increment{number, value}, Took: time.Since(began)}
	if err != nil {
		r.Error = err.Error()
	}
	callEvent.Send(m.server, r)
	return err
}

func (m *member) try(number int) (string, error) { return fmt.Sprint(m.call(number)), nil }

func (m *member) drain(int) (nodeproc.None, error) {
	m.open.Lock()
	defer m.open.Unlock()
	return nodeproc.None{}, nil
}

// startLoad makes calls at a fixed rate, however long they take.
func (m *member) startLoad(below int) (nodeproc.None, error) {
	if m.loaded.Swap(int64(below)) == 0 {
		m.load.Go(func() {
			for tick := time.Tick(callEvery); !m.stop.Load(); <-tick {
				m.load.Go(func() { _ = m.call(rand.IntN(int(m.loaded.Load()))) }) // the parent judges it
			}
		})
	}
	return nodeproc.None{}, nil
}

func (m *member) sweep(below int) (nodeproc.None, error) {
	var calls sync.WaitGroup
	for number := range below {
		calls.Go(func() {
			for m.call(number) != nil {
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	calls.Wait()
	return nodeproc.None{}, nil
}

func (m *member) leave() error {
	m.stop.Store(true)
	m.load.Wait()
	if !m.client {
		m.Cluster.Shutdown(true)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return m.Node.Shutdown(ctx)
}
