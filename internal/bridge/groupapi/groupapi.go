// Package groupapi declares what packages actors and group know about each other, and applications do not.
//
// Owner: it has no state but a function, which is set once.
package groupapi

import (
	"strings"

	"github.com/asynkron/protoactor-go/actor"
)

// HostSuffix ends the id of a host, the parent of a group's member.
const HostSuffix = "$group"

// IsHost reports whether an id is that of a host. Calls to it are the group's protocol, and stay open for as long as a broadcast takes.
func IsHost(id string) bool { return strings.HasSuffix(id, HostSuffix) }

// Ending reports whether the Shutdown of the system's node has begun to end its spawned actors and its sessions. Package actors sets it
// when it is initialized.
var Ending func(system *actor.ActorSystem) bool
