package nic

// Exit is a NIC with one of the most specific routes to an address of a peer.
type Exit struct {
	NIC string
	// Preferred means that an ordinary socket may send on the NIC, and Sole that it does so whatever its ports are.
	Preferred, Sole bool
	// Direct means that the next hop is the peer itself.
	Direct bool
	// Spare means that the peer's address is a secondary one.
	Spare bool
}
