package grain_test

import (
	"context"
	"fmt"
	"strings"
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

func TestErrorAndOneWarningNameAStranger(t *testing.T) {
	onFarm(t, receiving(locator), func(f *farm) {
		f.Kill(2)
		f.outsider = true
		n := f.Restart(2)
		provider, err := membership.New(n.Node, membership.Config{Seeds: discovery.Static(), Quorum: 1})
		require.NoError(f.t, err)
		cluster.New(n.System, cluster.Configure("staging", provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node),
			cluster.WithKinds(receiving(locator)()...))).StartMember()
		identity := f.ownedBy(2, 1)[0]
		_, err = f.ask(identity, "kind", "where", time.Second)
		require.ErrorContains(f.t, err, n.Address()+` belongs to another cluster, "staging"`)
		where, err := f.ask(identity, "kind", "where", time.Minute)
		require.NoError(f.t, err)
		require.NotContains(f.t, where, n.Address())
		require.Equal(f.t, 1, strings.Count(f.warnings.String(), `other cluster settings" node=3 peer=`+n.Address()), f.warnings.String())
	})
}

func TestStrangerIsRefusedWithAnyProvider(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := &warnings{TB: t}
		nodes, provider := actorstest.New(log, 3), roster{}
		var clusters []*cluster.Cluster
		for i, name := range []string{"shop", "staging", "staging"} {
			n := nodes.Node(i)
			c := cluster.New(n.System, cluster.Configure(name, provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node),
				cluster.WithKinds(cluster.NewKind(name, actor.PropsFromFunc(locator)))))
			c.StartMember()
			clusters = append(clusters, c)
		}
		for i := range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := grain.Ask[[]byte](ctx, nodes.Node(0).Node, clusters[0], fmt.Sprint(i*7919, "-user"), "staging", []byte("where"))
			cancel()
			require.ErrorContains(t, err, `belongs to another cluster, "staging"`)
		}
		require.Equal(t, 2, strings.Count(log.String(), "other cluster settings"), "one for each stranger")
	})
}
