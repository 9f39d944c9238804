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

func newViews(node *nodeapi.Views) *views {
	node.Attach(nodeapi.FromProvider)
	return &views{node: node, last: cluster.NewMemberSet(nil), latest: make(chan cluster.Members, 1)}
}

// feed gives protoactor's member list the views from now on. That list is read without a lock, so a view that exists already, as that
// of a member which is a quorum by itself, is in it when feed returns.
func (v *views) feed(c *cluster.Cluster) {
	apply := func(members cluster.Members) { // the list calls member strategies, and without grain.Lookup the subscribers
		_ = callback.Run(c.ActorSystem, "EventStream subscriber", func() { c.MemberList.UpdateClusterTopology(members) })
	}
	select {
	case members, open := <-v.latest:
		if open {
			apply(members)
		}
	default:
	}
	go func() {
		for members := range v.latest {
			apply(members)
		}
	}()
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
