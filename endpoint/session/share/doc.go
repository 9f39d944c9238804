// Package share is not for applications, and may change in any release. It holds what the sessions of one node know of each other: how
// much of its NICs background transfers may use, which sessions are busy, and what they send through each NIC. It has no goroutine or
// clock, and is safe for concurrent use.
//
// Owner: the node. The zero [Host] is ready for use.
package share

// Host is shared by all sessions of a node.
type Host struct {
	// Out and In divide what the node sends, and what it receives.
	Out, In Meter
	Turns   Turns
	nics    nics
}
