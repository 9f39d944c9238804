package grain_test

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
)

const client = 3

// farm is three members with package membership, and a client, in virtual time.
type farm struct {
	*actorstest.Cluster
	t        *testing.T
	clusters [4]*cluster.Cluster
	warnings warnings
	outsider bool // a node that starts does not join
}

// warnings is a test whose nodes' log is kept.
type warnings struct {
	testing.TB
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Output() io.Writer { return w }

func (w *warnings) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(line)
}

func (w *warnings) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

// onFarm runs a test once the members have met. kinds runs in the test's bubble.
func onFarm(t *testing.T, kinds func() []*cluster.Kind, test func(*farm)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // protoactor's clusters in one process share a random source that has no lock
	bubble.Test(t, func(t *testing.T) {
		f, all := &farm{t: t, warnings: warnings{TB: t}}, kinds()
		f.Cluster = actorstest.New(&f.warnings, len(f.clusters), actorstest.Links(time.Millisecond, 0), actorstest.Setup(func(n *actorstest.Node) {
			if f.outsider {
				return
			}
			provider, err := membership.New(n.Node, membership.Config{Seeds: discovery.Static("node0-rail0:7400", "node1-rail0:7400"), Quorum: 2})
			require.NoError(t, err)
			c := cluster.New(n.System, cluster.Configure("farm", provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node),
				cluster.WithKinds(all...)))
			f.clusters[n.Index] = c
			if n.Index == client {
				c.StartClient()
			} else {
				c.StartMember()
			}
		}))
		time.Sleep(time.Second)
		test(f)
	})
}

// locator answers with its PID, and stops on request.
func locator(c actor.Context) {
	if request, ok := c.Message().([]byte); ok {
		c.Respond([]byte(c.Self().String()))
		if string(request) == "stop" {
			c.Poison(c.Self())
		}
	}
}

// oneKind returns the kind "kind", beside a healthy "locator".
func oneKind(produce func(*actor.ActorSystem) actor.Actor) func() []*cluster.Kind {
	return func() []*cluster.Kind {
		return []*cluster.Kind{
			cluster.NewKind("kind", actor.PropsFromProducerWithActorSystem(produce)), cluster.NewKind("locator", actor.PropsFromFunc(locator)),
		}
	}
}

func receiving(receive actor.ReceiveFunc) func() []*cluster.Kind {
	return oneKind(func(*actor.ActorSystem) actor.Actor { return receive })
}

// ask calls a grain from the client.
func (f *farm) ask(identity, kind, request string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), limit)
	defer cancel()
	reply, err := grain.Ask[[]byte](ctx, f.Node(client).Node, f.clusters[client], identity, kind, []byte(request))
	return string(reply), err
}

// ownedBy returns identities whose grains belong to a member while all three are there.
func (f *farm) ownedBy(member, count int) (identities []string) {
	owners := cluster.NewRendezvous()
	var members cluster.Members
	for i := range client {
		members = append(members, &cluster.Member{Id: fmt.Sprint(i), Host: fmt.Sprint("node", i, "-rail0"), Port: 7400, Kinds: []string{"kind"}})
	}
	owners.UpdateMembers(members)
	for i := 0; len(identities) < count; i++ {
		if identity := fmt.Sprint(i, "-grain"); owners.GetByClusterIdentity(cluster.NewClusterIdentity(identity, "kind")) == f.Address(member, 0) {
			identities = append(identities, identity)
		}
	}
	return identities
}

// leave stops a member as the guide says, and returns how long that has taken.
func (f *farm) leave(member int) time.Duration {
	began := time.Now()
	f.clusters[member].Shutdown(true)
	require.NoError(f.t, f.Stop(member))
	return time.Since(began)
}
