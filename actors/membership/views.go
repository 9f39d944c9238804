package membership

import (
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor/callback"
)

// views passes the roster's views on. The goroutine that keeps the lease owns it, and so it runs none of the application's code.
type views struct {
	node *nodeapi.Views
	last *cluster.MemberSet
	// latest holds a view until protoactor takes it.
	latest chan cluster.Members
}

func newViews(c *cluster.Cluster, node *nodeapi.Views) *views {
	v := &views{node: node, last: cluster.NewMemberSet(nil), latest: make(chan cluster.Members, 1)}
	node.Attach(nodeapi.FromProvider)
	go func() {
		for members := range v.latest { // the member list calls member strategies, and without grain.Lookup the subscribers
			_ = callback.Run(c.ActorSystem, "EventStream subscriber", func() { c.MemberList.UpdateClusterTopology(members) })
		}
	}()
	return v
}

// publish gives a view to the node and its lookup, and leaves it for protoactor.
func (v *views) publish(members cluster.Members) {
	view := cluster.NewMemberSet(members)
	if view.Equals(v.last) {
		return
	}
	select {
	case <-v.latest:
	default:
	}
	v.latest <- members
	left := v.last.Except(view).Members()
	v.last = view
	topology := &cluster.ClusterTopology{TopologyHash: view.TopologyHash(), Members: view.Members(), Left: left}
	v.node.Publish(nodeapi.FromProvider, topology)
}

func (v *views) close() { close(v.latest) }
