// Package discovery is for applications: it keeps a node connected to the peers that a [Finder] lists: [Static], [DNS], package
// discovery/memberlist, or your own. It is optional, since sending to a PID connects by itself.
//
//	keeper, err := discovery.Keep(discovery.Config{Node: node, Finder: discovery.Static("10.0.0.1:7400", "10.0.0.2:7400")})
//	defer keeper.Close()
//
// A peer is forgotten when it is no longer listed, or its session has ended. A failed lookup changes nothing. Close the [Keeper]
// before the node.
package discovery
