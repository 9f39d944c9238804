package rail

import "errors"

// Errors of draining a NIC.
var (
	// ErrUnknownNIC means that the name matches none of the node's NICs.
	ErrUnknownNIC = errors.New("no such NIC on this node")
	// ErrLastPath means that the drain would cut a peer off.
	ErrLastPath = errors.New("the NIC has the last working path")
)
