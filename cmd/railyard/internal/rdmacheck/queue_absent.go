//go:build !linux || !(amd64 || arm64) || noverbs

package rdmacheck

import (
	"net/netip"

	"railyard/rail"
	"railyard/rail/verbs"
)

// bareQueue cannot be opened in a build without verbs.
type bareQueue struct{}

func openQueue([]rail.Binding, netip.Addr) (*bareQueue, error) { return nil, verbs.ErrNotBuilt }

func (*bareQueue) info() queueInfo                { return queueInfo{} }
func (*bareQueue) connect(queueInfo) error        { return verbs.ErrNotBuilt }
func (*bareQueue) writeDuring(func() error) error { return verbs.ErrNotBuilt }
func (*bareQueue) stopWhileReading() error        { return verbs.ErrNotBuilt }
func (*bareQueue) changed() int                   { return 0 }
func (*bareQueue) close() error                   { return nil }
