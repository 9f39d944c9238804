package main

import (
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

// clientLag is how long the client takes to learn of a new member. It is longer than a call may take.
const clientLag = 20 * time.Second

// registry stands for a service such as etcd.
type registry struct {
	mu      sync.Mutex
	members cluster.Members
}

func (r *registry) add(m *cluster.Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members = append(slices.DeleteFunc(r.members, func(old *cluster.Member) bool { return old.Address() == m.Address() }), m)
}

func (r *registry) remove(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members = slices.DeleteFunc(r.members, func(m *cluster.Member) bool { return m.GetId() == id })
}

func (r *registry) list() cluster.Members {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.members)
}

// poller is a provider that reads the registry at a period of its own.
type poller struct {
	*registry
	node  *actors.Node
	every time.Duration
}

// StartMember implements cluster.ClusterProvider.
func (p *poller) StartMember(c *cluster.Cluster) error {
	host, port, err := c.ActorSystem.GetHostPort()
	p.add(&cluster.Member{Id: c.ActorSystem.ID, Host: host, Port: int32(port), Kinds: c.GetClusterKinds()})
	go func() {
		for ; !c.ActorSystem.IsStopped(); time.Sleep(p.every) {
			c.MemberList.UpdateClusterTopology(p.list())
		}
	}()
	return err
}

// StartClient implements cluster.ClusterProvider. The client learns of a removal soon, and of a new member late.
func (p *poller) StartClient(c *cluster.Cluster) error {
	go func() {
		var known cluster.Members
		for updated := (time.Time{}); !c.ActorSystem.IsStopped(); time.Sleep(p.every) {
			members := p.list()
			gone := func(m *cluster.Member) bool { return !slices.Contains(members, m) }
			if len(known) == 0 || time.Since(updated) > clientLag || slices.ContainsFunc(known, gone) {
				known = members
				updated = time.Now()
				c.MemberList.UpdateClusterTopology(slices.Clone(members))
			}
		}
	}()
	return nil
}

// Shutdown implements cluster.ClusterProvider.
func (p *poller) Shutdown(bool) error {
	p.remove(p.node.ActorSystem().ID)
	return nil
}
