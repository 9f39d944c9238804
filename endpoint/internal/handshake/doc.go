// Package handshake authenticates a new connection and makes it part of a session.
//
// Every connection between two nodes begins with four frames. The acceptor sends first:
//
//	acceptor                            dialer
//	   Challenge ────────────────────────►      its identity, features and a nonce
//	   ◄──────────────────────────── Hello      the session, rail and generation; echoes the nonce
//	   Answer ───────────────────────────►      accepts or refuses
//	   ◄────────────────────────── Confirm      from here on the connection is a rail
//
// The last three carry a proof, an HMAC by the session's key, which package session computes. They also exchange the final frame counts of
// failed connections, so that both ends know what to resend. If both nodes have TLS, the dialer starts it after the first Challenge, and
// the handshake begins again inside it. A probe is a Hello and an Answer that create no rail.
//
// [Node.Dial] is the dialer's side and [Server] the acceptor's. Both block, so they run in goroutines of their own. They reach the rest of
// the node only through [Endpoint] and [Directory].
//
// # Invariants
//
//   - No session changes before the dialer has echoed the nonce and proved the key. A dialer that fails at that gets no reply.
//   - Only this package changes a [State], and only under its endpoint's lock.
//
// The numbered rules in the comments are those of docs/internals/protocol.md.
//
// # Adding a field
//
// Declare it in package wire, set and read it in dial.go and accept.go, and add it to its frame's proof in package session. A node of the
// last release computes the proof without it, so the addition must depend on a feature (wire/feature).
package handshake
