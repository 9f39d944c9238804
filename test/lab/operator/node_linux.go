package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/snapshot"
)

const (
	nodeArgument = "node"
	putSize      = 128 << 10
	putsInFlight = 8
)

// state is a node's answer to each command.
type state struct {
	// Bytes were put so far. Stall is the longest time without a completed put, or without an answered request, since "reset".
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

// serveIfNode does not return if this process was started as a node. Its further arguments are its rails.
func serveIfNode() {
	if len(os.Args) < 2 || os.Args[1] != nodeArgument {
		return
	}
	cfg := actors.Config{Secret: []byte("the secret of the operator lab"), OutageLimit: 2 * patience}
	if testing.Testing() { // on a starved machine a false suspicion would make a drain fail
		cfg.Health.Floor, cfg.Health.Ceiling = patience, patience
	}
	for _, text := range os.Args[2:] {
		cfg.Rails = append(cfg.Rails, must(rail.ParseBinding(text)))
	}
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	n := &node{Node: must(actors.Start(system, cfg)), root: system.Root, state: state{Events: make(map[string]int)}}
	go n.count(n.Events().Subscribe(context.Background()))
	key := must(must(n.Register(make([]byte, putsInFlight*putSize), rma.RemoteWrite)).Key().MarshalBinary())
	must(n.root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			c.Respond(key)
		}
	}), "key"))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		n.obey(lines.Text())
	}
	os.Exit(0)
}

func (n *node) count(events <-chan rail.Event) {
	for e := range events {
		n.mu.Lock()
		n.state.Events[e.Kind.String()]++
		n.mu.Unlock()
	}
}

func (n *node) obey(command string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	switch verb, argument, _ := strings.Cut(command, " "); verb {
	case "connect":
		must(n.Connect(ctx, argument))
	case "load":
		n.load(ctx)
	case "drain":
		try(n.Drain(ctx, argument))
	case "undrain":
		try(n.Undrain(argument))
	}
	peers := n.Snapshot().Endpoints
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(peers) > 0 {
		n.state.Rails = peers[0].Rails
	}
	try(json.NewEncoder(os.Stdout).Encode(n.state))
	if command == "reset" {
		n.state.Stall = 0
	}
}

// load starts pipelined puts and serial requests to the peer.
func (n *node) load(ctx context.Context) {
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
}

func (n *node) completed(last *time.Time, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.state.Bytes, n.state.Stall, *last = n.state.Bytes+bytes, max(n.state.Stall, time.Since(*last)), time.Now()
}
