package main

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/snapshot"
	"railyard/test/internal/nodeproc"
)

const (
	putSize      = 128 << 10
	putsInFlight = 8
)

// The commands of a node.
const (
	connectCommand nodeproc.Command[string, nodeproc.None]        = "connect" // to an address
	loadCommand    nodeproc.Command[nodeproc.None, nodeproc.None] = "load"
	drainCommand   nodeproc.Command[string, nodeproc.None]        = "drain" // a NIC
	undrainCommand nodeproc.Command[string, nodeproc.None]        = "undrain"
	stateCommand   nodeproc.Command[bool, state]                  = "state" // true resets Stall afterwards
)

// state is what a node has observed.
type state struct {
	// Bytes were put so far. Stall is the longest time without a completed put, or without an answered request, since the last reset.
	Bytes  int
	Stall  time.Duration
	Events map[string]int
	Rails  []snapshot.Rail
}

// node is the process on one host.
type node struct {
	*actors.Node
	root *actor.RootContext

	mu                  sync.Mutex
	state               state
	lastPut, lastAnswer time.Time
}

// startNode runs in the node's process.
func startNode(s *nodeproc.Server, rails []string) (string, error) {
	cfg := actors.Config{Secret: []byte("the secret of the operator lab"), OutageLimit: 2 * patience}
	if testing.Testing() { // on a starved machine a false suspicion would make a drain fail
		cfg.Health.Floor, cfg.Health.Ceiling = patience, patience
	}
	for _, text := range rails {
		cfg.Rails = append(cfg.Rails, must(rail.ParseBinding(text)))
	}
	system := actors.NewSystem(nodeproc.Quiet())
	n := &node{Node: must(actors.Start(system, cfg)), root: system.Root, state: state{Events: make(map[string]int)}}
	go n.count(n.Events().Subscribe(context.Background()))
	key := must(must(n.Register(make([]byte, putsInFlight*putSize), rma.RemoteWrite)).Key().MarshalBinary())
	must(n.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			c.Respond(key)
		}
	}), "key"))
	handle(s, connectCommand, func(ctx context.Context, address string) error {
		_, err := n.Connect(ctx, address)
		return err
	})
	handle(s, loadCommand, n.load)
	handle(s, drainCommand, func(ctx context.Context, nic string) error { return n.Drain(ctx, nic) })
	handle(s, undrainCommand, func(_ context.Context, nic string) error { return n.Undrain(nic) })
	stateCommand.Handle(s, n.report)
	return n.Address(), nil
}

// handle registers a command that has no result, and bounds its time.
func handle[In any](s *nodeproc.Server, c nodeproc.Command[In, nodeproc.None], run func(context.Context, In) error) {
	c.Handle(s, func(argument In) (nodeproc.None, error) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return nodeproc.None{}, run(ctx, argument)
	})
}

func (n *node) count(events <-chan rail.Event) {
	for e := range events {
		n.mu.Lock()
		n.state.Events[e.Kind.String()]++
		n.mu.Unlock()
	}
}

func (n *node) report(reset bool) (state, error) {
	peers := n.Snapshot().Endpoints
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(peers) > 0 {
		n.state.Rails = peers[0].Rails
	}
	report := n.state
	report.Events = maps.Clone(report.Events)
	if reset {
		n.state.Stall = 0
	}
	return report, nil
}

// load starts pipelined puts and serial requests to the peer.
func (n *node) load(ctx context.Context, _ nodeproc.None) error {
	address := n.Snapshot().Endpoints[0].Peer
	peer, keeper := must(n.Connect(ctx, address)), actor.NewPID(address, "key")
	ask := func() []byte { return must(n.root.RequestFuture(keeper, []byte{0}, 2*patience).Result()).([]byte) }
	var key rma.Key
	try(key.UnmarshalBinary(ask()))
	n.lastPut, n.lastAnswer = time.Now(), time.Now()
	for i := range uint64(putsInFlight) {
		go func() {
			for data := make([]byte, putSize); ; n.completed(&n.lastPut, putSize) {
				try(peer.Put(context.Background(), key, i*putSize, data))
			}
		}()
	}
	go func() {
		for range time.Tick(2 * time.Millisecond) {
			ask()
			n.completed(&n.lastAnswer, 0)
		}
	}()
	return nil
}

func (n *node) completed(last *time.Time, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.state.Bytes, n.state.Stall, *last = n.state.Bytes+bytes, max(n.state.Stall, time.Since(*last)), time.Now()
}
