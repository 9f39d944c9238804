package actorstest

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/actors/internal/nodeapi"
	"railyard/rail"
)

// Node is one incarnation of a node of a Cluster.
type Node struct {
	*actors.Node
	System *actor.ActorSystem
	// Index is the node's number in the cluster.
	Index int

	host    *host
	lineage lineage // of the goroutines that its start has begun
	joinErr error
	ended   atomic.Bool // by Stop or Kill
}

// PID returns a new PID for an actor of this node. Use one for each sending system: a PID caches the process that it first resolved to.
func (n *Node) PID(id string) *actor.PID { return actor.NewPID(n.Address(), id) }

func (c *Cluster) start(i int) *Node {
	c.t.Helper()
	warnings := slog.NewTextHandler(c.log, &slog.HandlerOptions{Level: slog.LevelWarn}).WithAttrs([]slog.Attr{slog.Int("node", i)})
	n := &Node{Index: i, host: &host{Kind: c.network.Kind(), network: c.network}}
	n.System = actors.NewSystem(actor.WithDeadLetterThrottleInterval(time.Millisecond),
		actor.WithLoggerFactory(func(system *actor.ActorSystem) *slog.Logger { return slog.New(noSocket{warnings, system, c.t.Error}) }))
	cfg := actors.Config{Transports: []rail.Kind{n.host}, Secret: []byte("the secret of a test cluster")}
	for r := range c.rails {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: n.host.Name(), Address: c.Address(i, r)})
	}
	for _, change := range c.configure {
		change(i, &cfg)
	}
	cfg.Insecure = cfg.Insecure || !cfg.RequireTLS // the network in memory has no TLS, and no strangers
	cfg.Setup = c.setUp(n, cfg.Setup)
	started := false
	defer func() {
		if !started { // also if a setup function has failed the test: Start has then ended the node
			n.ended.Store(true)
		}
	}()
	var err error
	withNewLineage(func() {
		n.lineage = currentLineage()
		_, err = actors.Start(n.System, cfg)
	})
	if err != nil {
		c.t.Fatalf("actorstest: starting node %d: %v", i, err)
	}
	started = true
	if n.joinErr != nil {
		c.t.Fatalf("actorstest: joining node %d: %v", i, n.joinErr)
	}
	return n
}

// setUp returns a node's Config.Setup. It calls the application's own, which may be nil, then joins the cluster of grains, if there is
// one, and then calls those of the option Setup.
func (c *Cluster) setUp(n *Node, own func(*actors.Node) error) func(*actors.Node) error {
	return func(node *actors.Node) error {
		n.Node = node
		c.mu.Lock()
		c.starting = n
		c.mu.Unlock()
		defer func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.nodes[n.Index], c.starting = n, nil
		}()
		if own != nil {
			if err := own(node); err != nil {
				return err
			}
		}
		if c.join != nil {
			if n.joinErr = c.join(c, n); n.joinErr != nil {
				return nil // start fails the test, whose cleanup also ends a cluster that has started
			}
		}
		nodeapi.Of(n.System).DeliverEarly()
		for _, setup := range c.setup {
			setup(n)
		}
		return nil
	}
}

// testLog writes to the test's output until the test ends.
type testLog struct {
	mu sync.Mutex
	to io.Writer
}

func (l *testLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.to.Write(b)
}

func (l *testLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.to = io.Discard
}
