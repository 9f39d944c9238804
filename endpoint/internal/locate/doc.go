// Package locate finds out which node answers at an address, and from which local NIC it can be reached.
//
// A peer has several addresses, a host name resolves to several IP addresses, and this node has several NICs to dial from. Any of these
// may be dead, so a [Locator] races them, each level nested in the one above:
//
//	the peer's addresses     the one asked for, then the others in the [Book]
//	└─ IP addresses          if it is a host name
//	   └─ local addresses    the one on the kernel's route first
//	      └─ sockets         bound to the NIC, then unbound
//
// An attempt connects, reads the greeting that every node sends first, and closes the connection. The result is a [Contact], from which
// the caller can dial a rail. The package keeps no connection and knows nothing of sessions or endpoints.
//
// Start reading at [Locator.Find].
package locate
