// Package memberlist is for applications: it discovers nodes through hashicorp/memberlist, which gossips over its own UDP and TCP port.
// Call [Join], and [Finder.Leave] after closing the keeper.
//
//	list, err := memberlist.Join(memberlist.Config{Node: node.Address(), Bind: "10.0.0.1:7946", Seeds: []string{"10.0.0.2:7946"}})
//	keeper, err := discovery.Keep(discovery.Config{Node: node, Finder: list})
//
// Gossip only supplies addresses to dial. The node's Secret or TLS still authenticates each peer.
package memberlist
