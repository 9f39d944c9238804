package world

import "railyard/test/nodes/releases/internal/network"

// role is which addresses a process has.
type role int

const (
	// primary has the node's own addresses, and its service address if it has one.
	primary role = iota
	// successor has the service address of a node, and the own addresses of another host.
	successor
	// standby has the own addresses of a node whose service address has passed to a successor.
	standby
)

// addresses returns where a process listens. The first is its own.
func (w *world) addresses(node int, r role) (list []string) {
	first := 0
	if r == successor {
		first = w.Rails + 1
	}
	for rail := range w.Rails {
		list = append(list, network.Address(node, first+rail))
	}
	if w.Nodes[node].Service && r != standby {
		list = append(list, w.actorAddress(node))
	}
	return list
}

// actorAddress returns the address in the PIDs that senders make for a node's actors.
func (w *world) actorAddress(node int) string {
	if w.Nodes[node].Service {
		return network.Address(node, w.Rails)
	}
	return network.Address(node, 0)
}
