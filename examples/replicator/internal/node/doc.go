// Package node assembles one node of the replicator: rails, store, Raft group, member and NBD server.
//
//	node.go       startup and shutdown
//	config.go     validation; settings.go reads the YAML file, secret.go the keys, certificate.go the TLS files
//	directory.go  the data directory and its version; addresses.go caches the peers' addresses in it
//	disk.go       the disk's deadline and probe
//	clients.go    the list of clients, and eviction; liveness.go whether a client's host is alive
//	front.go      accepts NBD clients; backend.go connects them to the member
//	control.go    the control socket; operations.go runs its administrative commands
//	page.go       the dashboard panel; metrics.go the Prometheus metrics
//
// Package nbd is the server, store an image behind a write-ahead log, replica the protocol as a pure state machine, and council the Raft
// group that picks the primary. This is a write at level C, from a client of a replica; a client of the primary skips the stream:
//
//	client      its node              primary                          each replica
//	  │ write ───▶ nbd ─▶ relay ──stream──▶ relay ─▶ member: number it
//	  │                                        ├──── put over all rails ────▶ staging memory
//	  │                                        ▼                                ▼
//	  │                                  log + fdatasync                  log + fdatasync
//	  │                                        ▼                                │
//	  │                                  majority? ◀────────── ack ─────────────┤
//	  │ reply ◀─── nbd ◀─ relay ◀──────────────┤                                │
//	                                           ▼ later                          ▼ later
//	                                     image, index                     image, index
//
// Owner: the caller of Start, who must call Close. Each part stops before the parts that it uses.
//
// Invariant: only one process uses a data directory at a time.
package node
