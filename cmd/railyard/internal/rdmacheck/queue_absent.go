//go:build !linux || !(amd64 || arm64) || noverbs

package rdmacheck

import (
	"net/netip"
	"time"

	"railyard/rail"
	"railyard/rail/verbs"
)

// bareQueue cannot be opened in a build without verbs.
type bareQueue struct{}

func openQueue([]rail.Binding, netip.Addr) (*bareQueue, error) { return nil, verbs.ErrNotBuilt }

func startOwner([]rail.Binding) (queueOwner, error) { return nil, verbs.ErrNotBuilt }

func (*bareQueue) info() queueInfo                          { return queueInfo{} }
func (*bareQueue) connect(queueInfo) error                  { return verbs.ErrNotBuilt }
func (*bareQueue) writeDuring(func() error) error           { return verbs.ErrNotBuilt }
func (*bareQueue) writeMore(time.Duration) error            { return verbs.ErrNotBuilt }
func (*bareQueue) stopWhileReading() (time.Duration, error) { return 0, verbs.ErrNotBuilt }
func (*bareQueue) sendAndWrite() (time.Duration, error)     { return 0, verbs.ErrNotBuilt }
func (*bareQueue) fence() error                             { return verbs.ErrNotBuilt }
func (*bareQueue) changed() int                             { return 0 }
func (*bareQueue) close() error                             { return nil }
