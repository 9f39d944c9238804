package membership

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/internal/nodeapi"
)

// Join builds and starts the node's cluster, with the provider of [New], [grain.Lookup] and [actors.ClusterRemote]. With cluster.WithKinds
// the node is a member. Without it the node is a client, which calls grains and runs none.
//
// Call it in actors.Config.Setup or after actors.Start. It does not wait for other members, but takes a second in a member. A mistake in
// the arguments, or a second cluster on the node, is an error that wraps [ErrConfig].
//
// After actors.Start or in actorstest.Setup, grains can run before it returns. So a grain must get its cluster from cluster.GetCluster,
// and not from the result.
//
// [actors.Node.Shutdown] is the whole stop: a member first hands over its grains, and says goodbye. The cluster's own Shutdown is not
// needed, and panics in a client.
func Join(node *actors.Node, name string, cfg Config, options ...cluster.ConfigOption) (c *cluster.Cluster, err error) {
	provider, err := New(node, cfg)
	if err != nil {
		return nil, err
	}
	j := &joined{ClusterProvider: provider, lookup: grain.Lookup(node)}
	config, err := j.configure(name, options)
	if err != nil {
		return nil, err
	}
	hooks := nodeapi.Of(node.ActorSystem())
	if hooks == nil {
		return nil, fmt.Errorf("%w: the node has failed to start", ErrConfig)
	}
	if hooks.Views.InUse() {
		return nil, fmt.Errorf("%w: %w", ErrConfig, nodeapi.ErrHasCluster)
	}
	j.ready = make(chan struct{})
	defer close(j.ready)
	if err := hooks.Stop.Set(j); errors.Is(err, nodeapi.ErrHasCluster) {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	} else if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	defer func() {
		if reason := recover(); reason != nil { // protoactor has no other way to report a failure
			err = fmt.Errorf("membership: starting the cluster: %w", asError(reason))
		}
	}()
	config.RemoteConfig = actors.ClusterRemote(node)
	started := cluster.New(node.ActorSystem(), config)
	if len(config.Kinds) > 0 {
		started.StartMember()
	} else {
		started.StartClient()
	}
	j.cluster = started
	return started, nil
}

func asError(reason any) error {
	if err, ok := reason.(error); ok {
		return err
	}
	return fmt.Errorf("%v", reason)
}

// joined is the provider of a cluster that its node stops.
type joined struct {
	cluster.ClusterProvider
	lookup cluster.IdentityLookup
	// ready is closed when Join returns. cluster is nil if that has failed.
	ready   chan struct{}
	cluster *cluster.Cluster
	// gossipEnds is set by the first of the two Shutdowns that comes to end the gossip.
	gossipEnds atomic.Bool
}

// configure applies and checks the options, without any effect on the node.
func (j *joined) configure(name string, options []cluster.ConfigOption) (config *cluster.Config, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%w: an option or a kind is nil, or has panicked: %v", ErrConfig, reason)
		}
	}()
	config = cluster.Configure(name, j, j.lookup, nil, options...)
	switch {
	case name == "":
		return nil, fmt.Errorf("%w: the cluster's name is empty", ErrConfig)
	case config.ClusterProvider != j || config.IdentityLookup != j.lookup || config.RemoteConfig != nil:
		return nil, fmt.Errorf("%w: an option replaces the provider, the lookup or the remote (use cluster.New for that)", ErrConfig)
	case config.GossipInterval <= 0 || config.RequestTimeoutTime <= 0:
		return nil, fmt.Errorf("%w: the cluster's GossipInterval and request timeout must be positive", ErrConfig)
	}
	for name, kind := range config.Kinds {
		if name == "" || !utf8.ValidString(name) || kind.Props == nil {
			return nil, fmt.Errorf("%w: the kind %q needs a name in UTF-8, and props", ErrConfig, name)
		}
	}
	return config, nil
}

// Shutdown implements cluster.ClusterProvider. The cluster's Shutdown goes on to end its gossip, which panics if that has ended.
func (j *joined) Shutdown(graceful bool) error {
	if j.gossipEnds.Swap(true) {
		j.cluster.Gossip = new(cluster.Gossiper)
	}
	return j.ClusterProvider.Shutdown(graceful)
}

// Leave implements nodeapi.Cluster. Grains get half of the time to become idle, and a quarter to stop. If that time ends first, there is
// no goodbye, so that the others wait as for a crashed member before they start those grains again. HandOver itself waits at most 19 s.
func (j *joined) Leave(ctx context.Context) {
	var idleLimit, limit <-chan time.Time
	if deadline, limited := ctx.Deadline(); limited {
		idleLimit = time.After(time.Until(deadline) / 2)
		limit = time.After(time.Until(deadline) / 4 * 3)
	}
	left := make(chan struct{})
	go func() {
		defer close(left)
		if <-j.ready; j.cluster != nil {
			j.lookup.(nodeapi.Leaver).HandOver(idleLimit)
			_ = j.ClusterProvider.Shutdown(true) // it returns no error
		}
	}()
	select {
	case <-left:
	case <-limit:
	case <-ctx.Done():
	}
}

// Close implements nodeapi.Cluster.
func (j *joined) Close() {
	if <-j.ready; j.cluster == nil {
		return
	}
	j.cluster.Remote.Shutdown(false) // it closes the listener on loopback, and may be repeated
	gossip := j.cluster.Gossip
	if !j.gossipEnds.Swap(true) {
		gossip.Shutdown()
	}
}
