package grain_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	"railyard/rma"
)

// members is a cluster on the test kit, and its provider. Only the test's goroutine changes the membership.
type members struct {
	*actorstest.Cluster
	all  []*cluster.Cluster
	list []*cluster.Member
	runs atomic.Int64
}

func (m *members) StartMember(c *cluster.Cluster) error {
	host, port, err := c.ActorSystem.GetHostPort()
	m.all = append(m.all, c)
	m.list = append(m.list, &cluster.Member{Id: c.ActorSystem.ID, Host: host, Port: int32(port), Kinds: c.GetClusterKinds()})
	m.publish()
	return err
}

func (*members) StartClient(*cluster.Cluster) error { return errors.ErrUnsupported }
func (*members) Shutdown(bool) error                { return nil }

func (m *members) publish() {
	for _, c := range m.all {
		c.MemberList.UpdateClusterTopology(slices.Clone(m.list))
	}
}

func (m *members) removeSecond() {
	m.all[0].MemberList.UpdateClusterTopology(slices.Clone(m.list[:1]))
}

var errAsked = errors.New("as requested")

func (m *members) receive(ctx actor.Context) {
	request, ok := ctx.Message().([]byte)
	if !ok {
		return
	}
	switch m.runs.Add(1); string(request) {
	case "where":
		ctx.Respond([]byte(ctx.Self().Address))
	case "fail":
		ctx.Respond(errors.Join(errAsked, actor.ErrDeadLetter))
	}
}

func (m *members) ask(t *testing.T, identity, request string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	reply, err := grain.Ask[[]byte](ctx, m.Node(0).Node, m.all[0], identity, "kind", []byte(request))
	return string(reply), err
}

// onMembers runs a test on two members, with the identity of an active grain on the second.
func onMembers(t *testing.T, test func(t *testing.T, m *members, identity string)) {
	bubble.Test(t, func(t *testing.T) {
		m := &members{Cluster: actorstest.New(t, 2, actorstest.Configure(func(_ int, c *actors.Config) {
			c.Errors = map[string]error{"asked": errAsked, "dead": actor.ErrDeadLetter}
		}))}
		for i := range 2 {
			cluster.New(m.Node(i).System, cluster.Configure("test", m, disthash.New(), actors.ClusterRemote(m.Node(i).Node),
				cluster.WithKinds(cluster.NewKind("kind", actor.PropsFromFunc(m.receive))))).StartMember()
		}
		for i := 0; ; i++ {
			where, err := m.ask(t, fmt.Sprint(i), "where", time.Second)
			require.NoError(t, err)
			if where == m.Node(1).Address() {
				m.runs.Store(0)
				test(t, m, fmt.Sprint(i))
				return
			}
		}
	})
}

func TestAskActivatesAStoppedGrainAgain(t *testing.T) {
	onMembers(t, func(t *testing.T, m *members, identity string) {
		require.NoError(t, m.Node(0).System.Root.StopFuture(m.all[0].Get(identity, "kind")).Wait())
		_, err := m.ask(t, identity, "where", time.Second)
		require.NoError(t, err)
		require.EqualValues(t, 1, m.runs.Load())
	})
}

func TestAskFollowsAGrainOffADeadMember(t *testing.T) {
	onMembers(t, func(t *testing.T, m *members, identity string) {
		pid := m.all[0].Get(identity, "kind")
		require.NoError(t, m.Stop(1))
		time.Sleep(time.Second)
		m.all[0].PidCache.Set(identity, "kind", pid)
		time.AfterFunc(2*time.Second, m.removeSecond)
		where, err := m.ask(t, identity, "where", 10*time.Second)
		require.NoError(t, err)
		require.Equal(t, m.Node(0).Address(), where)
	})
}

func TestAskNeverRepeatsARequestThatMayHaveRun(t *testing.T) {
	onMembers(t, func(t *testing.T, m *members, identity string) {
		_, err := m.ask(t, identity, "fail", time.Minute)
		require.ErrorIs(t, err, errAsked)
		killed := time.After(time.Second)
		go func() {
			<-killed
			m.Kill(1)
		}()
		_, err = m.ask(t, identity, "stay silent", time.Minute)
		require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.EqualValues(t, 2, m.runs.Load())
	})
}

func TestAskForAnUnknownKindEnds(t *testing.T) {
	onMembers(t, func(t *testing.T, m *members, _ string) {
		_, err := grain.Ask[[]byte](t.Context(), m.Node(0).Node, m.all[0], "x", "no such kind", []byte{1})
		require.ErrorIs(t, err, actor.ErrDeadLetter)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = grain.Ask[[]byte](ctx, m.Node(0).Node, m.all[0], "x", "no such kind", []byte{1})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
	})
}
