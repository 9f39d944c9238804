// Package shm is for applications: it carries rails through shared memory, between nodes on one Linux host and in one network namespace. It
// is opt-in:
//
//	local, err := shm.Binding()
//	// ...
//	node, err := actors.Start(system, actors.Config{
//		Rails:      []rail.Binding{rail.TCP(":7400"), local},
//		Transports: []rail.Kind{shm.New()},
//		Secret:     secret,
//	})
//
// Peers find the rail by themselves, and those on other hosts ignore it. Every guarantee holds on it. The other rails to that peer
// stand by while it is up. It speeds up bulk transfers, not round trips.
//
// Both nodes must enable it, and need Linux 5.1 or later. Each maps a ring of 2 MiB for each peer, on top of Config.MaxMemory.
//
// Config.Secret authenticates the rail. It is not encrypted, so a node with TLS can use it only with Config.Insecure.
//
// # Design
//
// The handshake uses an abstract Unix socket. Each end then creates a ring in a memfd, seals it, and passes it to the other, which can map
// it only for reading. So neither process can write to the other's memory: the receiver copies from the ring into its own regions, and
// validates the peer's counters first. The socket remains, to wake an end that sleeps, and to show at once that the peer has exited.
// During a large transfer, an end polls its ring for up to 200 µs before it sleeps.
package shm
