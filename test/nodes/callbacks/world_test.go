package callbacks

import (
	"context"
	"errors"
	"runtime/debug"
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
)

// The nodes of a world.
const (
	host      = iota // has the faulty callback
	client           // makes it run, if that takes a peer
	bystander        // has a session with the host, and a worker there
	newcomer         // has no session yet
	spare            // for the places that need a new or a dead peer
	nodes
)

// world is one cell's nodes.
type world struct {
	*actorstest.Cluster
	t     *testing.T
	place *place
	log   *observer.ObservedLogs // the host's warnings
	// worker is the bystander's actor at the host.
	worker *actor.PID
	// members has the cluster of each node that has joined one.
	members [nodes]*cluster.Cluster

	runs atomic.Int64 // of the callback, since it got its bug
	// tolerated is the value of runs at the latest call of unlessFaulty.
	tolerated atomic.Int64

	mu    sync.Mutex
	bug   func() // nil while the callback is correct
	once  bool
	stack string // of its first run with the bug
}

var hello = []byte("hello")

func echo(c actor.Context) {
	if c.Sender() != nil {
		c.Respond(hello)
	}
}

func newWorld(t *testing.T, p *place) *world {
	core, log := observer.New(zap.WarnLevel)
	w := &world{t: t, place: p, log: log}
	current = w
	configure := func(node int, cfg *actors.Config) {
		cfg.Kinds = map[string]*actor.Props{"echo": actor.PropsFromFunc(echo)}
		cfg.Serializers = []actors.Serializer{notes{}}
		cfg.JSONTypes = map[string]any{"order": order{}}
		if node == host {
			cfg.JSONTypes = map[string]any{"order": faultyOrder{}}
			cfg.Logger = zap.New(core)
		}
		if node == host && p.configure != nil {
			p.configure(w, cfg)
		}
	}
	setUp := func(n *actorstest.Node) {
		_, err := n.System.Root.SpawnNamed(actor.PropsFromFunc(echo), "echo")
		require.NoError(t, err)
		if n.Index == host && p.setUp != nil {
			p.setUp(w, n)
		}
		if n.Index <= bystander && p.joins != nil {
			w.join(n)
		}
	}
	w.Cluster = actorstest.New(t, nodes, actorstest.Links(50*time.Microsecond, 1e9), actorstest.Configure(configure), actorstest.Setup(setUp))
	require.NoError(t, errors.Join(w.ask(host, client), w.ask(host, bystander))) // so the host dials
	var err error
	w.worker, err = w.Node(bystander).Spawn(w.soon(), w.host().Address(), "echo")
	require.NoError(t, err)
	time.Sleep(time.Second)
	return w
}

func (w *world) host() *actorstest.Node { return w.Node(host) }

// callback is the body of the faulty callback.
func (w *world) callback() {
	w.mu.Lock()
	bug := w.bug
	if w.once {
		w.bug = nil
	}
	if bug != nil && w.stack == "" {
		w.stack = string(debug.Stack())
	}
	w.mu.Unlock()
	if bug == nil {
		return
	}
	if w.runs.Add(1) > maxRuns {
		exit("the callback runs in a loop")
	}
	bug()
}

// maxRuns is far more than any cell needs.
const maxRuns = 5000

func (w *world) setBug(bug func(), once bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bug, w.once = bug, once
}

func (w *world) firstStack() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stack
}

const bugText = "a bug in the application"

func applicationBug() { panic(bugText) }

var errReachedCaller = errors.New("the panic has reached the caller")

// provoke makes the callback run, and returns the result of its work.
func (w *world) provoke() <-chan error {
	result := make(chan error, 1)
	go func() {
		defer func() {
			if value := recover(); value != nil {
				require.Equal(w.t, bugText, value)
				result <- errReachedCaller
			}
		}()
		result <- w.asCaller()
	}()
	return result
}

// asCaller marks the stack of the application's own goroutine.
//
//go:noinline
func (w *world) asCaller() error { return w.place.provoke(w) }

// await fails the test unless a result comes within five minutes.
func (w *world) await(what string, result <-chan error) error {
	w.t.Helper()
	select {
	case err := <-result:
		return err
	case <-time.After(5 * time.Minute):
		w.t.Fatalf("%s has not returned", what)
		return nil
	}
}

func (w *world) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	w.t.Cleanup(cancel)
	return ctx
}

func (w *world) soon() context.Context { return w.within(time.Second) }

// patient outlasts a callback that blocks.
func (w *world) patient() context.Context { return w.within(20 * time.Second) }

func (w *world) ask(from, to int) error {
	return errorOf(w.Node(from).Ask(w.soon(), w.Node(to).PID("echo"), hello))
}

func errorOf[T any](_ T, err error) error { return err }

// pullCable cuts the host's second rail for two seconds. It returns a second after the repair.
func (w *world) pullCable() {
	w.Cut(host, 1)
	time.Sleep(2 * time.Second)
	w.Heal()
	time.Sleep(time.Second)
}
