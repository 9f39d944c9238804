package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/automanaged"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"

	"railyard/actors"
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

// join starts member number index. ports has the cluster provider's port of each member, all on this host.
func join(index int, ports []int) (*member, error) {
	second, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	cable, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: loopback(second[0])})
	if err != nil {
		return nil, err
	}
	// protoactor logs ordinary membership changes as errors.
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	var pool *actors.Pool
	node, err := actors.Start(system, actors.Config{
		Rails:       []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP(loopback(second[0]), rail.Advertised(cable.Addr()))},
		Secret:      []byte("known to members only"),
		JSONTypes:   messageTypes,
		Errors:      replyErrors,
		OutageLimit: 5 * time.Second,
		Setup: func(node *actors.Node) (err error) {
			pool, err = node.NewPool(actors.PoolConfig{Limit: poolSize})
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, port := range ports {
		hosts = append(hosts, loopback(port))
	}
	provider := automanaged.NewWithConfig(300*time.Millisecond, ports[index], hosts...)
	c := cluster.New(system, cluster.Configure("cache", provider, disthash.New(), actors.ClusterRemote(node),
		cluster.WithKinds(entries(pool))))
	c.StartMember()
	return &member{cache{node, c}, cable}, nil
}

// leave stops the cluster before the node.
func (m *member) leave() error {
	m.cluster.Shutdown(true)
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
