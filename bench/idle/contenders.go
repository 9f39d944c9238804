package main

import (
	"context"
	"log"
	"log/slog"
	"net"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"railyard/actors"
	"railyard/rail"
)

func startNode() (*actors.Node, error) {
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	return actors.Start(actors.NewSystem(quiet), actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.2:0")}})
}

func serveRails() (string, error) {
	node, err := startNode()
	if err != nil {
		return "", err
	}
	_, err = node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok {
			c.Respond(m)
		}
	}), "echo")
	return node.Address(), err
}

func joinRails(address string) error {
	node, err := startNode()
	if err == nil {
		_, err = node.Ask(context.Background(), actor.NewPID(address, "echo"), []byte("hi"))
	}
	return err
}

func serveGRPC() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go func() { log.Fatal(server.Serve(l)) }()
	return l.Addr().String(), nil
}

func joinGRPC(address string) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err == nil {
		_, err = grpc_health_v1.NewHealthClient(conn).Check(context.Background(), new(grpc_health_v1.HealthCheckRequest))
	}
	return err
}
