// Package connected lets a Keeper tell its Finder which of the addresses that it has found still have a session.
//
// Owner: it has no state.
package connected

import "context"

// Peer is such an address.
type Peer struct {
	Address string
	// Responds reports whether the peer answers over the rails before ctx ends.
	Responds func(ctx context.Context) bool
}

type key struct{}

// With returns a context for Find that carries the peers.
func With(ctx context.Context, peers []Peer) context.Context {
	return context.WithValue(ctx, key{}, peers)
}

// From returns the peers that a context carries, if any.
func From(ctx context.Context) []Peer {
	peers, _ := ctx.Value(key{}).([]Peer)
	return peers
}
