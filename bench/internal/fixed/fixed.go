// Package fixed starts a member of protoactor's own cluster, on its remote and with disthash, whose members never change.
//
// Owner: it has no state.
package fixed

import (
	"net/netip"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
)

// Start starts the member with the address at index i. All members have that kind.
func Start(system *actor.ActorSystem, addresses []string, i int, kind *cluster.Kind) (*cluster.Cluster, error) {
	var all members
	for _, address := range addresses {
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return nil, err
		}
		all = append(all, &cluster.Member{Id: address, Host: at.Addr().String(), Port: int32(at.Port()),
			Kinds: []string{kind.Kind, cluster.TopicActorKind}})
	}
	system.ID = addresses[i]
	listen := remote.Configure(all[i].GetHost(), int(all[i].GetPort()))
	c := cluster.New(system, cluster.Configure("fixed", all, disthash.New(), listen, cluster.WithKinds(kind)))
	c.StartMember()
	return c, nil
}

// members is a cluster.ClusterProvider.
type members cluster.Members

func (m members) StartMember(c *cluster.Cluster) error {
	c.MemberList.UpdateClusterTopology(cluster.Members(m))
	return nil
}

func (m members) StartClient(c *cluster.Cluster) error { return m.StartMember(c) }

func (members) Shutdown(bool) error { return nil }
