package protoactor

import "github.com/asynkron/protoactor-go/extensions"

// NodeExtension is the id under which a node registers with its actor system. The library's other packages find the node's private methods
// there, each through an interface of its own.
var NodeExtension = extensions.NextExtensionID()
