package main

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

const port = 7400

// nodeConfig is what a node's process starts with.
type nodeConfig struct {
	Rails       []string // in the syntax of rail.ParseBinding
	TLS         *identity
	NoPolling   bool
	OutageLimit time.Duration
	// Suspicion, if set, is the fixed silence after which a rail is suspected.
	Suspicion time.Duration
	// SmallRegistry selects actors.NewSystem instead of protoactor's default.
	SmallRegistry bool

	// One of these gives the node its actors and commands.
	Traffic   *trafficRole
	Steering  *steeringRole
	Broadcast *broadcastRole
	Flood     *floodRole
}

// node is the state of a node's process that all roles share.
type node struct {
	*actors.Node
	root     *actor.RootContext
	commands *nodeproc.Server
}

// startNode runs in the node's process.
func startNode(s *nodeproc.Server, config nodeConfig) (address string, err error) {
	err = attempt(func() {
		n := newNode(s, config)
		switch {
		case config.Traffic != nil:
			config.Traffic.serve(n)
		case config.Steering != nil:
			config.Steering.serve(n, len(config.Rails))
		case config.Broadcast != nil:
			config.Broadcast.serve(n)
		case config.Flood != nil:
			config.Flood.serve(n)
		}
		address = n.Address()
	})
	return address, err
}

func newNode(s *nodeproc.Server, config nodeConfig) node {
	cfg := actors.Config{Secret: []byte("the same on all nodes of the lab"),
		NoPolling: config.NoPolling, OutageLimit: config.OutageLimit}
	cfg.Health.Floor, cfg.Health.Ceiling = config.Suspicion, config.Suspicion
	for _, text := range config.Rails {
		cfg.Rails = append(cfg.Rails, must(rail.ParseBinding(text)))
	}
	if config.TLS != nil {
		cfg.TLS, cfg.RequireTLS = config.TLS.config(), true
	}
	if config.Broadcast != nil {
		cfg.Kinds = config.Broadcast.kinds(s)
	}
	newSystem := actor.NewActorSystem
	if config.SmallRegistry {
		newSystem = actors.NewSystem
	}
	system := newSystem(nodeproc.Quiet())
	return node{must(actors.Start(system, cfg)), system.Root, s}
}

func (n node) spawn(name string, receive actor.ReceiveFunc) {
	must(n.root.SpawnNamed(actor.PropsFromFunc(receive), name))
}

// expose registers a region for puts and gets, and returns its encoded key.
func (n node) expose(size int) []byte {
	region := must(n.Register(make([]byte, size), rma.RemoteWrite|rma.RemoteRead))
	return must(region.Key().MarshalBinary())
}
