package protoactor

import (
	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/extensions"
)

// NodeExtension is the id under which a node registers with its actor system. Package nodeapi finds the node's hooks there.
var NodeExtension = extensions.NextExtensionID()

// MaxPeers returns the Config.MaxPeers of a system's node. It is 0 if that is not set, or if there is no node.
func MaxPeers(system *actor.ActorSystem) int {
	if node, ok := system.Extensions.Get(NodeExtension).(interface{ MaxPeers() int }); ok {
		return node.MaxPeers()
	}
	return 0
}
