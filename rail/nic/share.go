package nic

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// Sharing says whether a listener shares its port. A node has a wildcard listener and listeners for single addresses on one port, of
// which the kernel picks the most specific. Linux allows that only with SO_REUSEPORT on all of them.
type Sharing uint8

const (
	// Exclusive is an ordinary listener.
	Exclusive Sharing = iota
	// Owner fails if the port is in use, and then lets Guest listeners join. Another node's Owner or Exclusive listener still fails.
	Owner
	// Guest listens on the port of an Owner.
	Guest
)

type sharingKey struct{}

// WithSharing returns a context that tells the TCP transport how a new listener shares its port.
func WithSharing(ctx context.Context, s Sharing) context.Context {
	return context.WithValue(ctx, sharingKey{}, s)
}

// SharingOf returns what WithSharing has set, or Exclusive.
func SharingOf(ctx context.Context) Sharing {
	s, _ := ctx.Value(sharingKey{}).(Sharing)
	return s
}

// SharePort sets SO_REUSEPORT. A Guest needs it before it binds, and an Owner afterwards.
func SharePort(raw syscall.RawConn) error {
	var refused error
	err := raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
	if err = errors.Join(err, refused); err != nil {
		return fmt.Errorf("setting SO_REUSEPORT: %w", err)
	}
	return nil
}
