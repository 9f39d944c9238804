// Package admission limits what unauthenticated clients can cost a node: pending handshakes and failed handshakes.
// It has no clock and no sockets; times are durations since the node's start.
package admission
