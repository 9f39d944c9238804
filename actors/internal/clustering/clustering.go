// Package clustering declares what packages membership and grain need from a node, and applications do not. It does not import
// protoactor's cluster, so that package actors does not link it.
//
// Owner: a Hooks belongs to its node, and is safe for concurrent use.
package clustering

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"railyard/snapshot"
)

// The ids of the actors that other members address. They need no entry in Config.Allow.
const (
	// MembersID takes the packets of package membership. It is a control actor, and also names that package's stream service.
	MembersID = "railyard-members"
	// ClaimsID reports which grains a member may be running.
	ClaimsID = "railyard-claims"
)

// Hooks is a node's side of a cluster.
type Hooks struct {
	Log *zap.Logger
	// Authorize applies Config.Authorize to a message of that type from the peer to MembersID.
	Authorize func(peer, message string) error

	status   atomic.Pointer[snapshot.Cluster]
	topology atomic.Pointer[proto.Message]
}

// Of returns the hooks of the system's node, or nil if it has none. Package actors sets it when it is initialized, since any exported
// way there would be public.
var Of func(system *actor.ActorSystem) *Hooks

// SetStatus stores the state that the node's snapshots report.
func (h *Hooks) SetStatus(s snapshot.Cluster) { h.status.Store(&s) }

// Status returns the last state, which is zero unless the node uses package membership.
func (h *Hooks) Status() snapshot.Cluster {
	if s := h.status.Load(); s != nil {
		return *s
	}
	return snapshot.Cluster{}
}

// SetTopology stores a *cluster.ClusterTopology that the cluster has published.
func (h *Hooks) SetTopology(t proto.Message) { h.topology.Store(&t) }

// Topology returns the last *cluster.ClusterTopology, or nil. Unlike the cluster's MemberList, it may be read during an update.
func (h *Hooks) Topology() proto.Message {
	if t := h.topology.Load(); t != nil {
		return *t
	}
	return nil
}
