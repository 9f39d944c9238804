package actors_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"railyard/actors/actorstest"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
)

func TestShutdownDoesNotWaitForTheMessagesOfMembers(t *testing.T) {
	for _, message := range []proto.Message{new(clusterpb.Packet), new(clusterpb.Signal), new(clusterpb.Claim)} {
		t.Run(string(proto.MessageName(message)), func(t *testing.T) {
			onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
				_, err := c.Node(0).Connect(t.Context(), c.Node(1).Address())
				require.NoError(t, err)
				c.Partition(1)
				require.NoError(t, c.Node(0).Send(t.Context(), c.Node(1).PID("any"), message))
				require.Less(t, shutdownTime(t.Context(), t, c.Node(0)), 2*time.Second)
			})
		})
	}
}

func TestShutdownDoesNotWaitForTheStreamsOfMembers(t *testing.T) {
	for name, writer := range map[string]int{"dialer": 0, "listener": 1} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
				listener, err := c.Node(1).Listen(nodeapi.MembersID)
				require.NoError(t, err)
				conn, err := c.Node(0).Dial(t.Context(), c.Node(1).Address(), nodeapi.MembersID)
				require.NoError(t, err)
				if writer == 1 {
					conn, err = listener.Accept()
					require.NoError(t, err)
				}
				c.Partition(1)
				_, err = conn.Write(make([]byte, 20<<10))
				require.NoError(t, err)
				require.NoError(t, conn.Close())
				require.Less(t, shutdownTime(t.Context(), t, c.Node(writer)), 2*time.Second)
			})
		})
	}
}
