package grain_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/emptypb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/support/bubble"
)

// The handshake cannot refuse a member of v0.10.0, which knows neither leavers nor questions about one grain, and so could run a grain
// twice. Its claim lacks AskEach, and it starts nothing beside a claim with StoppingOmitted.
func TestNoGrainStartsBesideAMemberWithoutAskEach(t *testing.T) {
	for _, askEach := range []*bool{nil, new(false)} {
		t.Run(fmt.Sprint("AskEach is set: ", askEach != nil), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				m := &members{Cluster: actorstest.New(t, 2)}
				self, other := m.Node(0), m.Node(1)
				host, port, err := other.System.GetHostPort()
				require.NoError(t, err)
				m.list = cluster.Members{{Id: "other", Host: host, Port: int32(port)}}
				_, err = other.System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
					if _, ok := c.Message().(*emptypb.Empty); ok {
						time.Sleep(time.Millisecond) // for StartMember to return
						c.Respond(&clusterpb.Claim{ViewHash: cluster.TopologyHash(m.list), AskEach: askEach})
					}
				}), nodeapi.ClaimsID)
				require.NoError(t, err)
				cluster.New(self.System, cluster.Configure("test", m, grain.Lookup(self.Node), actors.ClusterRemote(self.Node),
					cluster.WithKinds(cluster.NewKind("kind", actor.PropsFromFunc(m.receive))))).StartMember()

				_, err = m.ask(t, "a", "where", 3*time.Second)
				require.Equal(t, askEach != nil, err == nil, err)
				require.Equal(t, askEach != nil, m.runs.Load() == 1)
				claim, err := actors.Ask[*clusterpb.Claim](t.Context(), other.Node, self.PID(nodeapi.ClaimsID), new(emptypb.Empty))
				require.NoError(t, err)
				require.True(t, claim.GetStoppingOmitted())
			})
		})
	}
}
