//go:build !race

// Protoactor's cluster has data races of its own, in its topology and its block list.

package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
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
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const (
	members  = 5
	grains   = 60
	callers  = 4 // in each member
	patience = 30 * time.Second

	stateCommand nodeproc.Command[nodeproc.None, snapshot.Cluster] = "state"
	loadCommand  nodeproc.Command[nodeproc.None, nodeproc.None]    = "load"
	sweepCommand nodeproc.Command[nodeproc.None, nodeproc.None]    = "sweep" // returns when each grain has answered
	callEvent    nodeproc.Event[result]                            = "call"
)

var (
	rootless error
	errStale = errors.New("another activation has written the counter")
)

func TestMain(m *testing.M) {
	nodeproc.Serve(startMember)
	rootless = lab.Enter()
	m.Run()
}

type settings struct {
	Index                int
	Store                string // a directory
	Authority, Cert, Key []byte
}

// result is the end of one call.
type result struct {
	Grain, Value int
	Error        string
}

func host(member, nic int) string { return fmt.Sprintf("10.%d.0.%d", nic+1, member+1) }

// counter is a grain whose store has a file for each value. Creating that exclusively is the version check.
type counter struct {
	store, identity string
	value           int
}

func (g *counter) next() string {
	return filepath.Join(g.store, fmt.Sprint(g.identity, ".", g.value+1))
}

func (g *counter) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		g.identity = m.Identity.GetIdentity()
		for _, err := os.Lstat(g.next()); err == nil; _, err = os.Lstat(g.next()) {
			g.value++
		}
	case []byte:
		if os.Symlink(c.Self().GetAddress(), g.next()) != nil {
			c.Respond(errStale)
			c.Stop(c.Self())
			return
		}
		g.value++
		c.Respond([]byte(strconv.Itoa(g.value)))
	}
}

type member struct {
	server  *nodeproc.Server
	node    *actors.Node
	cluster *cluster.Cluster
	stop    atomic.Bool
	load    sync.WaitGroup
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
	m := &member{server: server}
	m.node, err = actors.Start(system, actors.Config{
		Rails:      []rail.Binding{rail.TCP(host(s.Index, 0) + ":7400"), rail.TCP(host(s.Index, 1) + ":7400")},
		TLS:        &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: pool, ClientCAs: pool, MinVersion: tls.VersionTLS13},
		RequireTLS: true,
		Errors:     map[string]error{"stale": errStale},
		Setup:      func(n *actors.Node) error { return m.join(n, s.Store) },
	})
	if err != nil {
		return "", err
	}
	stateCommand.Handle(server, func(nodeproc.None) (snapshot.Cluster, error) { return m.node.Snapshot().Cluster, nil })
	loadCommand.Handle(server, m.startLoad)
	sweepCommand.Handle(server, m.sweep)
	server.OnStop = m.leave
	return m.node.Address(), nil
}

func (m *member) join(n *actors.Node, store string) error {
	var seeds []string
	for i := range 3 {
		seeds = append(seeds, host(i, 0)+":7400,"+host(i, 1)+":7400")
	}
	provider, err := membership.New(n, membership.Config{Seeds: discovery.Static(seeds...), Quorum: members/2 + 1})
	if err != nil {
		return err
	}
	kind := cluster.NewKind("counter", actor.PropsFromProducer(func() actor.Actor { return &counter{store: store} }))
	m.cluster = cluster.New(n.ActorSystem(), cluster.Configure("lab", provider, grain.Lookup(n), actors.ClusterRemote(n), cluster.WithKinds(kind)))
	m.cluster.StartMember()
	return nil
}

func (m *member) call(id int) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	reply, err := grain.Ask[[]byte](ctx, m.node, m.cluster, fmt.Sprint(id, "-counter"), "counter", []byte("add"))
	r := result{Grain: id}
	if err == nil {
		r.Value, err = strconv.Atoi(string(reply))
	}
	if err != nil {
		r.Error = err.Error()
	}
	callEvent.Send(m.server, r)
	return err
}

func (m *member) startLoad(none nodeproc.None) (nodeproc.None, error) {
	for range callers {
		m.load.Go(func() {
			for ; !m.stop.Load(); time.Sleep(20 * time.Millisecond) {
				_ = m.call(rand.IntN(grains)) // the parent judges it
			}
		})
	}
	return none, nil
}

func (m *member) sweep(none nodeproc.None) (nodeproc.None, error) {
	var calls sync.WaitGroup
	for id := range grains {
		calls.Go(func() {
			for m.call(id) != nil {
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	calls.Wait()
	return none, nil
}

func (m *member) leave() error {
	m.stop.Store(true)
	m.load.Wait()
	m.cluster.Shutdown(true)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return m.node.Shutdown(ctx)
}
