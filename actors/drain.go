package actors

import "context"

// Drain takes a local NIC out of service until Undrain or a restart. It returns when nothing is in flight on the NIC in either
// direction; unplugging it then causes no failover event and no alert. If all other paths to a peer fail later, a drained NIC that still
// works is used as a last resort.
//
// nic is an interface name, an RDMA device or port, or the address of a rail with or without its port. The drain covers the bridges,
// bonds, VLANs and tunnels that run over it, or may. The error wraps rail.ErrUnknownNIC, or rail.ErrLastPath if a peer has no other
// working path that is not degraded; the NIC is then in service as before. If ctx ends while Drain waits, the drain goes on.
//
// If nic is a VLAN or a tunnel, the node's other traffic stays on the NIC beneath it. If it is an active member of a bond, the whole bond
// is drained, because the node cannot choose among its members.
//
// Drain tests the remaining rails with 160 KiB in each direction. A rail in probation does not count as a working path, but a standby that
// is merely slow does.
func (n *Node) Drain(ctx context.Context, nic string) error {
	return n.manager().DrainNIC(ctx, nic, false)
}

// ForceDrain is Drain, except that the NIC is not used even as a last resort. A peer that has no other path is cut off as if the cable
// were pulled: its work waits for up to Config.OutageLimit, and does not move to a NIC that was drained before.
//
// A new peer may still connect, but its calls are not answered until the drain ends. Before you restart the node, undo the drain and wait
// until the rails are up. Otherwise the peers that are cut off miss the shutdown, and see a crash.
func (n *Node) ForceDrain(ctx context.Context, nic string) error {
	return n.manager().DrainNIC(ctx, nic, true)
}

// Undrain puts a NIC back in service. It does nothing if the NIC is not drained. The error wraps rail.ErrUnknownNIC.
func (n *Node) Undrain(nic string) error { return n.manager().UndrainNIC(nic) }
