package actors

import (
	"fmt"
	"slices"
	"strings"

	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rail/verbs"
)

// AddPeer declares that the addresses belong to one node, like an entry of [Config.Peers]. It replaces an earlier list with the same
// first address, and does not connect. The error wraps ErrConfig.
func (n *Node) AddPeer(addresses ...string) error {
	if err := n.manager().AddPeer(addresses...); err != nil {
		return cause.Mark(err, ErrConfig)
	}
	return nil
}

// PeerAddresses returns the addresses that the node at address last advertised, the one in its PIDs first, or nil if this node has
// not met it. An application can store them, and pass them in [Config.Peers] after its own restart.
func (n *Node) PeerAddresses(address string) []string { return n.manager().PeerAddresses(address) }

// splitAddresses splits a comma-separated list.
func splitAddresses(list string) []string {
	addresses := strings.Split(list, ",")
	for i := range addresses {
		addresses[i] = strings.TrimSpace(addresses[i])
	}
	return addresses
}

// checkRDMA refuses verbs rails on a host that has no RDMA at all. That is a wrong setup, not a failed NIC to wait for.
func (c *Config) checkRDMA() error {
	i := slices.IndexFunc(c.Rails, func(b rail.Binding) bool { return b.Kind == rail.KindVerbs })
	if i < 0 {
		return nil
	}
	err := verbs.Available()
	if ports, _ := verbs.Look(); err == nil && len(ports) == 0 {
		_, err = verbs.Find(c.Rails[i].Device, c.Rails[i].Port)
	}
	if err != nil {
		return cause.Mark(fmt.Errorf("Config.Rails: rail %d (%s) needs RDMA: %w", i, c.Rails[i], err), ErrConfig)
	}
	return nil
}
