package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

// poolSize bounds the values on one member.
const poolSize = 512 << 20

// member is one process of the cluster.
type member struct {
	cache
	// cable is a proxy in front of the second rail, so that the demo has something to cut.
	cable *faultproxy.Proxy
}

// join starts member number index. ports has the port of each member's first rail, all on this host.
func join(index int, ports []int) (*member, error) {
	second, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: loopback(second[0])})
	if err != nil {
		return nil, err
	}
	var seeds []string
	for _, port := range ports {
		seeds = append(seeds, loopback(port))
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", index)
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log }))
	m := &member{cable: cable}
	m.node, err = actors.Start(system, actors.Config{
		Rails:     []rail.Binding{rail.TCP(seeds[index]), rail.TCP(loopback(second[0]), rail.Advertised(cable.Addr()))},
		Secret:    []byte("known to members only"),
		JSONTypes: messageTypes,
		Errors:    replyErrors,
		Setup: func(node *actors.Node) (err error) { // no call arrives before the cluster exists
			m.cluster, err = startCluster(node, seeds)
			return err
		},
	})
	return m, err
}

func startCluster(node *actors.Node, seeds []string) (*cluster.Cluster, error) {
	pool, err := node.NewPool(actors.PoolConfig{Limit: poolSize})
	if err != nil {
		return nil, err
	}
	cfg := membership.Config{Seeds: discovery.Static(seeds...), Quorum: memberCount/2 + 1}
	return membership.Join(node, "cache", cfg, cluster.WithKinds(entries(pool)))
}

// leave hands over the member's grains, and stops its node.
func (m *member) leave() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return errors.Join(m.node.Shutdown(ctx), m.cable.Close())
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// freePorts returns n different ports on which nothing listens.
func freePorts(n int) (ports []int, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}
