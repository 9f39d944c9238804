package main

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/membership"
	"railyard/bench/internal/fixed"
	"railyard/discovery"
	"railyard/rail"
)

var (
	quiet = actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	// unused makes a node a member.
	unused = cluster.NewKind("unused", actor.PropsFromFunc(func(actor.Context) {}))
)

func join(addresses []string) (*actors.Node, *cluster.Cluster, error) {
	node, err := actors.Start(actors.NewSystem(quiet), actors.Config{Rails: []rail.Binding{rail.TCP(addresses[*index])}})
	if err != nil {
		return nil, nil, err
	}
	cfg := membership.Config{Seeds: discovery.Static(addresses...), Quorum: 2}
	c, err := membership.Join(node, "topics", cfg, cluster.WithKinds(unused))
	if err == nil {
		err = await(func() bool { return c.MemberList.Length() == members })
	}
	return node, c, err
}

// await returns a second after a condition has come true, by when it has in the other processes too.
func await(done func() bool) error {
	for limit := time.Now().Add(patience); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			return errors.New("the processes have not met")
		}
	}
	time.Sleep(time.Second)
	return nil
}

func receiver(handle func([]byte)) actor.ReceiveFunc {
	return func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.BytesValue); ok {
			handle(m.GetValue())
		}
	}
}

func brokerOf(c *cluster.Cluster) broker {
	return broker{
		subscribe: func(topic string, handle func([]byte)) error {
			_, err := c.SubscribeWithReceive(topic, receiver(handle))
			return err
		},
		publish: func(topic string, payload []byte) error {
			_, err := c.Publisher().Publish(context.Background(), topic, wrapperspb.Bytes(payload))
			return err
		},
	}
}

func startRails(addresses []string) (broker, error) {
	_, c, err := join(addresses)
	return brokerOf(c), err
}

func startProto(addresses []string) (broker, error) {
	c, err := fixed.Start(actor.NewActorSystem(quiet), addresses, *index, unused)
	return brokerOf(c), err
}

func startNATS(addresses []string) (broker, error) {
	if *index == 0 {
		at := netip.MustParseAddrPort(addresses[0])
		options := server.Options{Host: at.Addr().String(), Port: int(at.Port()), NoLog: true, NoSigs: true, MaxPending: 1 << 30}
		s, err := server.NewServer(&options)
		if err != nil {
			return broker{}, err
		}
		go s.Start()
	}
	var conn *nats.Conn
	err := await(func() bool {
		var err error
		conn, err = nats.Connect(addresses[0])
		return err == nil
	})
	return broker{
		subscribe: func(topic string, handle func([]byte)) error {
			_, err := conn.Subscribe(topic, func(m *nats.Msg) { handle(m.Data) })
			return errors.Join(err, conn.Flush())
		},
		publish: func(topic string, payload []byte) error {
			return errors.Join(conn.Publish(topic, payload), conn.Flush())
		},
	}, err
}
