// Package nics tracks a node's local NICs and keeps a listener open on each.
//
// A device is one local address that the node listens on. Devices come and go while the node runs: a NIC is plugged in, DHCP assigns
// another address, a driver is reloaded. After each change the [Tracker] scans the host, opens and closes listeners, and publishes a
// new immutable [Snapshot], which any goroutine may read without a lock.
//
// A device that disappears is not removed at once, because its connections often survive a short absence:
//
//	present ⇄ missing → removed, after Config.RemoveAfter
//
// An address that the configuration names explicitly is never removed.
//
// The package knows nothing of peers or handshakes. It hands listeners to Config.Serve and reports changes to Config.Changed.
//
// Start reading at tracker.go. selection.go decides which addresses are wanted, and presence.go what to open and close. view.go finds the
// NIC of an address that several may carry, pinned.go has the listeners that are bound to one NIC, and wildcard.go the one for all
// other addresses. ports.go and bypass.go deal with RDMA ports.
package nics
