//go:build !linux

package nic

import (
	"context"
	"errors"
	"net/netip"

	"railyard/rail/paths"
)

func bind(int, string) error { return errors.ErrUnsupported }

// Describe leaves the address as it is.
func Describe(*paths.Address) {}

// Routes returns no routes.
func Routes(_, _ []paths.Address) (map[paths.Pair]paths.Route, error) { return nil, nil }

// Links returns no links, so that each interface counts as a physical NIC.
func Links(*paths.Host, func(netip.Addr)) map[string]paths.Link { return nil }

// Exits returns none.
func Exits(netip.Addr, []paths.Address, []string) []Exit { return nil }

// HasRoute reports false.
func HasRoute(string) bool { return false }

// Index returns 0.
func Index(string) int { return 0 }

// Watch reports nothing, and returns when ctx ends.
func Watch(ctx context.Context, _ func(netip.Addr)) error {
	<-ctx.Done()
	return nil
}
