// Package verbs implements the "verbs" transport for RDMA. It loads libibverbs at run time, so building needs neither cgo nor headers.
// Applications select it with rail.Verbs, and need only the error values from this package.
//
// Below are cards and queue pairs: Look reads sysfs and calls nothing else, Open gives a Card, a Card registers Memory and makes Queues.
// Above is the transport: a Conn is one generation's queue pair, and the TCP connection over which handshake and wire-up
// ran. It knows nothing of frames: a Link's bytes go in sends of at most 32 KiB through registered slots, the places
// of a plan as writes before the send that has their frame, and what comes is copied where the Link wants it. Large pieces of
// registered regions, which are answers to gets, are not sent: the peer's card reads them (offer.go, fetch.go).
//
// A host without the library, without a card, with a port that is down or has no address is an ordinary host: each
// is an error of its own that names what is missing. So is a build with the tag noverbs, which stays statically linked, and any
// system or processor but those whose layouts are verified: linux on amd64 (layout.go).
//
// Owner: a Card, its Memory and its Queues belong to whoever made them, which closes them in the opposite order. A Queue's posts
// belong to one goroutine at a time (outbound.mu), its polls to one (Conn.carry); Memory may be made and released from any. A Conn
// belongs to the transport of its generation, as in package tcp.
//
// Invariant: every posted request has exactly one completion, or none where its Queue is destroyed first; after Destroy has returned
// the card applies nothing of that queue pair's, and reads no source of it. Conn.Close returns after that.
//
// Invariant: after Release has returned no byte lands in the memory by its key.
//
// Invariant: application memory is registered under an address range that is never reused, so recycled keys are harmless.
//
// Invariant: a send is posted only where the peer has a receive for it (outbound.go).
//
// A queue pair that had an error is never used again: destroy it and make another.
//
// Start reading at Look in ports.go, card.go and queue.go for what is below; for the transport at kind.go, conn.go and wireup.go, then
// outbound.go, write.go and read.go; domain.go, registry.go and expose.go have the regions; offer.go, fetch.go and direct.go the
// answers to gets.
package verbs
