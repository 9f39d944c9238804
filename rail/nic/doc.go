// Package nic is not for applications, and may change in any release. It asks the kernel about NICs, routes and neighbors, and binds
// sockets to a NIC. It changes no host setting and needs no privilege. On systems other than Linux everything is unknown.
package nic

import (
	"context"
	"errors"
	"syscall"
)

type pinKey struct{}

// WithPin returns a context that tells the TCP and verbs transports to bind new sockets to the named NIC.
func WithPin(ctx context.Context, name string) context.Context {
	if name == "" {
		return ctx
	}
	return context.WithValue(ctx, pinKey{}, name)
}

// Pinned reports whether ctx names a NIC.
func Pinned(ctx context.Context) bool { return ctx.Value(pinKey{}) != nil }

// Pin binds a new socket to the NIC that ctx names, if it names one.
func Pin(ctx context.Context, raw syscall.RawConn) error {
	name, ok := ctx.Value(pinKey{}).(string)
	if !ok {
		return nil
	}
	var refused error
	err := raw.Control(func(fd uintptr) { refused = bind(int(fd), name) })
	return errors.Join(err, refused)
}

// Pinner is a transport that uses the kernel's routes, and calls Pin for its sockets.
type Pinner interface{ PinsToNIC() bool }
