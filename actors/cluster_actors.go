package actors

import (
	"slices"

	"railyard/actors/internal/nodeapi"
)

// This file has all that a node does differently for the actors and messages that keep a cluster together.

// gossipActor is the id of the actor that protoactor's cluster uses for that.
const gossipActor = "gossip"

// membersService is the stream service of package membership. Shutdown does not wait for its streams.
const membersService = nodeapi.MembersID

// withClusterActors adds the cluster's control actors to the application's.
func withClusterActors(control []string) []string {
	return slices.Concat([]string{gossipActor}, control, []string{nodeapi.MembersID})
}

// isOpenToMembers reports whether an actor needs no entry in Config.Allow.
func isOpenToMembers(id string) bool { return id == nodeapi.MembersID || id == nodeapi.ClaimsID }

// toleratesLoss reports whether an actor's messages are expected to get lost, so that they are not counted: membership probes
// members that have died, or whose provider has yet to start.
func toleratesLoss(id string) bool { return id == nodeapi.MembersID }

// isClusterHousekeeping is isHousekeeping for the cluster's messages.
func isClusterHousekeeping(typeName string) bool {
	switch typeName {
	case "cluster.GossipRequest", "cluster.GossipResponse", "cluster.ActivationTerminating", "cluster.ActivationTerminated",
		"railyard.cluster.Packet", "railyard.cluster.Signal", "railyard.cluster.Claim":
		return true
	}
	return false
}

// authorizeMember checks a stream of package membership as if it were a message to that package's actor.
func (n *Node) authorizeMember(peer, message string) error {
	return n.authorize(Access{Peer: peer, Target: nodeapi.MembersID, Message: message})
}
