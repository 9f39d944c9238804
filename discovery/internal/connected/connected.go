// Package connected lets a Keeper tell its Finder which of the found addresses still have a session.
//
// Owner: it has no state.
package connected

import "context"

type key struct{}

// With returns a context for Find that carries the addresses.
func With(ctx context.Context, addresses []string) context.Context {
	return context.WithValue(ctx, key{}, addresses)
}

// From returns the addresses that a context carries, if any.
func From(ctx context.Context) []string {
	addresses, _ := ctx.Value(key{}).([]string)
	return addresses
}
