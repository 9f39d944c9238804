// Package nic asks the kernel about NICs, routes and neighbors, and binds sockets to a NIC. It changes no host setting and needs no
// privilege. On systems other than Linux everything is unknown.
package nic

import "context"

type pinKey struct{}

// WithPin returns a context that tells the TCP transport to bind new sockets to the named NIC.
func WithPin(ctx context.Context, name string) context.Context {
	if name == "" {
		return ctx
	}
	return context.WithValue(ctx, pinKey{}, name)
}

// Pin binds a new socket to the NIC that ctx names, if it names one.
func Pin(ctx context.Context, fd int) error {
	if name, ok := ctx.Value(pinKey{}).(string); ok {
		return bind(fd, name)
	}
	return nil
}

// Pinner is a transport that uses the kernel's routes, and calls Pin for its sockets.
type Pinner interface{ PinsToNIC() bool }
