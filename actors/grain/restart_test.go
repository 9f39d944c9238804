package grain_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

// roster is a provider whose members leave and return. Only the test's goroutine uses it.
type roster map[string]*cluster.Cluster

func (r roster) StartMember(c *cluster.Cluster) error {
	r[c.ActorSystem.Address()] = c
	r.publish()
	return nil
}

func (roster) StartClient(*cluster.Cluster) error { return errors.ErrUnsupported }
func (roster) Shutdown(bool) error                { return nil }

func (r roster) publish() {
	var list []*cluster.Member
	for _, address := range slices.Sorted(maps.Keys(r)) {
		c := r[address]
		host, port, _ := c.ActorSystem.GetHostPort()
		list = append(list, &cluster.Member{Id: c.ActorSystem.ID, Host: host, Port: int32(port), Kinds: c.GetClusterKinds()})
	}
	for _, c := range r {
		c.MemberList.UpdateClusterTopology(slices.Clone(list))
	}
}

// The provider may tell the others before a member shuts down, or only when its TTL has expired.
func TestRollingRestartUnderGrainCalls(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, leaving := range []string{"removed first", "cluster shut down first", "removed later"} {
		for _, work := range []time.Duration{10 * time.Millisecond, 400 * time.Millisecond} {
			t.Run(fmt.Sprint(leaving, "/", work), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) { rollingRestart(t, leaving, work) })
			})
		}
	}
}

func rollingRestart(t *testing.T, leaving string, work time.Duration) {
	var last, runs atomic.Int64
	kind := cluster.NewKind("kind", actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			runs.Add(1)
			time.Sleep(work)
			c.Respond(nil)
		}
	}))
	members, nodes := roster{}, actorstest.New(t, 3, actorstest.Links(time.Millisecond, 0))
	join := func(n *actorstest.Node) {
		cluster.New(n.System, cluster.Configure("test", members, disthash.New(), actors.ClusterRemote(n.Node), cluster.WithKinds(kind))).StartMember()
	}
	for i := range 3 {
		join(nodes.Node(i))
	}
	for restarted := range 3 {
		var callers sync.WaitGroup
		var stop atomic.Bool
		for i := range 24 {
			from := nodes.Node((restarted + 1 + i%2) % 3)
			home := members[from.Address()]
			callers.Go(func() {
				for !stop.Load() {
					last.Add(1)
					if _, err := grain.Ask[any](t.Context(), from.Node, home, strconv.Itoa(i/4), "kind", []byte{1}); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		time.Sleep(500 * time.Millisecond)
		address := nodes.Node(restarted).Address()
		member := members[address]
		if delete(members, address); leaving != "removed later" {
			members.publish()
		}
		if leaving == "cluster shut down first" {
			member.Shutdown(true)
		}
		require.NoError(t, nodes.Stop(restarted))
		time.Sleep(300 * time.Millisecond)
		members.publish()
		join(nodes.Restart(restarted))
		time.Sleep(500 * time.Millisecond)
		stop.Store(true)
		callers.Wait()
	}
	require.Equal(t, last.Load(), runs.Load(), "each call runs once")
}
