package main

import (
	"context"
	"log"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// unary is the contender gRPC, with a connection for each peer. A put is a call of that size with an empty reply.
type unary struct{ *player }

func (u unary) serve() error {
	l, err := net.Listen("tcp", centerAddress)
	if err != nil {
		return err
	}
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "bench", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{MethodName: "Echo", Handler: u.echo}}}, u)
	go func() { log.Fatal(server.Serve(l)) }()
	return nil
}

//nolint:revive // gRPC fixes the order of the parameters
func (u unary) echo(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	m := new(wrapperspb.BytesValue)
	if err := decode(m); err != nil || u.Load == "puts" {
		return new(wrapperspb.BytesValue), err
	}
	u.compute()
	return m, nil
}

func (u unary) join() (string, operation, error) {
	conn, err := grpc.NewClient(centerAddress, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return "", nil, err
	}
	request := wrapperspb.Bytes(make([]byte, map[string]int{"calls": callSize, "puts": putSize}[u.Load]))
	call := func(ctx context.Context) error {
		return conn.Invoke(ctx, "/bench/Echo", request, new(wrapperspb.BytesValue), grpc.WaitForReady(true))
	}
	return "", call, call(context.Background())
}

func (unary) toward(string) operation { return nil }

func (unary) count(*counts) {}
