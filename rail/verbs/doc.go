// Package verbs is not for applications, except for [ErrNoRC], and may change in any release. It implements the "verbs" transport for RDMA.
// It loads libibverbs at run time, so building needs neither cgo nor headers. Applications select it with rail.Verbs.
//
// The lower layer wraps the library: Look reads sysfs, Open returns a Card, and a Card registers Memory and creates Queues. The upper
// layer is the transport. A Conn is one generation's queue pair, and the TCP connection that carried its handshake and setup. It knows
// nothing of frames: a Link's bytes travel in sends of at most 32 KiB through registered slots, behind the RDMA writes that they
// describe. Large answers to gets are not sent; the peer's HCA reads them (offer.go, fetch.go).
//
// A missing library, device, link or address each has its own error. So has a build with the tag noverbs, which stays statically
// linked, and any platform but Linux on amd64 and arm64, the only ones whose structure layouts are verified (layout.go).
//
// A Card, its Memory and its Queues belong to their creator, which closes them in the opposite order. One goroutine at a time posts to a
// Queue (outbound.mu), and one polls it (Conn.carry). Memory may be registered and released from any.
//
// Invariants:
//   - Control calls may wait a minute for the firmware. They run only in a connection's own goroutines, in background jobs and in Revoke,
//     and never under a lock that Kill or WriteNow takes. On some devices so may posting to a failed queue pair, which is therefore never
//     done, and polling it, which holds no such lock.
//   - Every posted request has exactly one completion, or none if its Queue is destroyed first. After Conn.Fence the HCA accesses no
//     memory for that queue pair. A queue pair that had an error is never used again.
//   - After Memory.Release returns nil, no byte lands in the memory by its key.
//   - Application memory is registered under an address range that is never reused, so recycled keys are harmless.
//   - A send is posted only if the peer has a receive for it (outbound.go).
//   - No goroutine polls memory that the HCA writes. Memory passes to the HCA by a post and back by a polled completion, and the library
//     has the barriers for both, which arm64 needs. Between goroutines it passes under a lock. Fields of the library's own structures are
//     read only after the call that returned them, and do not change.
//
// For the lower layer read ports.go, card.go and queue.go. For the transport read kind.go, conn.go and wireup.go, then outbound.go,
// write.go and read.go. Regions are in domain.go, registry.go, expose.go, window.go and pieces.go, and gets in offer.go, fetch.go and
// direct.go. teardown.go says what proves that a queue pair has stopped, and quirks.go where drivers and releases of the library differ.
package verbs
