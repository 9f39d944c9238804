package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// connectTimeout is how long all peers may take to connect.
const connectTimeout = 5 * time.Minute

var secret = []byte("for the page's test nodes only")

// peersConfig describes the second process, which runs all peers of the node at Target.
type peersConfig struct {
	Target               string
	Peers, Rails, Actors int
	// Member makes the process one member of Target's cluster instead.
	Member bool
}

// serveReal serves a real node's page. The peers run in another process, so that this one's CPU time is the node's alone.
// No node is shut down, since exiting is faster than 200 orderly shutdowns.
func serveReal(o options) error {
	node, system, err := start(o.rails, actors.Config{Name: nodeName, Admin: "127.0.0.1:0", AdminToken: o.token})
	if err != nil {
		return err
	}
	if err := spawnActors(system, o.actors); err != nil {
		return err
	}
	if o.actors > 0 {
		if err := overload(node, system); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	config := peersConfig{Target: node.Address(), Peers: o.peers, Rails: o.rails, Actors: o.actors}
	peers, err := nodeproc.Start(ctx, config, nodeproc.Options{})
	if err != nil {
		return err
	}
	if err = awaitRails(ctx, node, o.peers*o.rails); err == nil {
		callPeer(node, o.actors)
		fmt.Println(node.AdminURL())
		reportCPUTime(os.Stdin, os.Stdout)
	}
	return errors.Join(err, peers.Stop(context.Background()))
}

// awaitRails waits until so many rails work.
func awaitRails(ctx context.Context, node *actors.Node, want int) error {
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		working := 0
		for _, e := range node.Snapshot().Endpoints {
			for i := range e.Rails {
				if e.Rails[i].Working() {
					working++
				}
			}
		}
		if working == want {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("after %v, %d of %d rails work", connectTimeout, working, want)
		}
	}
}

// startPeers runs in the second process. It reports an address only if it has a single node.
func startPeers(_ *nodeproc.Server, c peersConfig) (string, error) {
	if c.Member {
		node, _, err := startMember(c.Target, "")
		if err != nil {
			return "", err
		}
		return node.Address(), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	for i := range c.Peers {
		node, system, err := start(c.Rails, actors.Config{Name: fmt.Sprintf("peer-%03d", i)})
		if err == nil {
			_, err = node.Connect(ctx, c.Target)
		}
		if err == nil {
			err = feed(system, c, i)
		}
		if err != nil {
			return "", fmt.Errorf("peer %d: %w", i, err)
		}
	}
	return "", nil
}

// start starts a node with so many rails on loopback.
func start(rails int, config actors.Config) (*actors.Node, *actor.ActorSystem, error) {
	config.Secret, config.OutageLimit = secret, connectTimeout
	for range rails {
		config.Rails = append(config.Rails, rail.TCP("127.0.0.1:0"))
	}
	system := actor.NewActorSystem(nodeproc.Quiet())
	node, err := actors.Start(system, config)
	return node, system, err
}
