// Package splice is not for applications, and may change in any release. It provides buffers in huge pages, and passes them to a TCP socket
// without a copy, with vmsplice and splice.
//
// The kernel keeps references to such a buffer after Send has returned, and never says when it drops them. They can outlive the socket:
// in a queue of the NIC, or in the receive queue of a peer on the same host. Two rules make that harmless.
//
// Invariants:
//   - A buffer is written again only after Pool.Recycle, whose caller knows that the peer will use no further copy of its bytes. After
//     Pool.Discard its page is unmapped instead, which leaves the old contents to the kernel.
//   - A page serves one Pool until it is unmapped, and a Pool serves one session. So a stale reference can never reveal bytes that were
//     meant for another peer.
//
// Owner: the process has one arena of pages and one set of pipes. It keeps pipes only while a page is mapped.
//
// Start reading at pool.go.
package splice
