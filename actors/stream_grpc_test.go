package actors

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// gRPC runs over streams as it does over TCP: calls, and a stream of answers, and both ends end in order.
func TestGRPCOverStreams(t *testing.T) { virtually(t, testGRPCOverStreams) }

func testGRPCOverStreams(t *testing.T) {
	a, b := node(t), node(t)
	l, err := b.Listen("grpc")
	require.NoError(t, err)
	checks, server := health.NewServer(), grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, checks)
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	conn, err := grpc.NewClient("passthrough:///any", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return a.Dial(ctx, b.Address(), "grpc") }))
	require.NoError(t, err)
	client := grpc_health_v1.NewHealthClient(conn)

	for range 100 {
		answer, err := client.Check(testContext(t), &grpc_health_v1.HealthCheckRequest{})
		require.NoError(t, err)
		require.Equal(t, grpc_health_v1.HealthCheckResponse_SERVING, answer.GetStatus())
	}
	watch, err := client.Watch(testContext(t), &grpc_health_v1.HealthCheckRequest{Service: "orchard"})
	require.NoError(t, err)
	for _, status := range []grpc_health_v1.HealthCheckResponse_ServingStatus{
		grpc_health_v1.HealthCheckResponse_SERVICE_UNKNOWN, grpc_health_v1.HealthCheckResponse_SERVING,
		grpc_health_v1.HealthCheckResponse_NOT_SERVING,
	} {
		if status != grpc_health_v1.HealthCheckResponse_SERVICE_UNKNOWN {
			checks.SetServingStatus("orchard", status)
		}
		answer, err := watch.Recv()
		require.NoError(t, err)
		require.Equal(t, status, answer.GetStatus())
	}
	require.NoError(t, conn.Close())
	server.GracefulStop()
	require.NoError(t, <-served)
	settled(t, "no stream is left", func() bool {
		return a.streams.Len() == 0
	})
}
