// Package cleanup bounds the last steps of a shutdown, which wait for RDMA devices. A hung device takes a minute for each command.
package cleanup

import (
	"context"
	"fmt"
	"time"
)

// grace is how long a step may go on once its context has ended, so that a healthy device finishes even then.
const grace = 250 * time.Millisecond

// deviceKind is a transport whose cleanup waits for devices, such as verbs.Kind.
type deviceKind interface {
	// Unreleased describes what the devices still hold. It returns nil if the transport has never been used.
	Unreleased() error
}

// Run runs step, and returns its result. If the transport has used a device, Run gives up shortly after ctx ends, and returns an error that
// wraps ctx's and says what the devices still hold. The step then goes on in the background.
func Run(ctx context.Context, kind interface{ Name() string }, step func() error) error {
	devices, ok := kind.(deviceKind)
	if !ok || devices.Unreleased() == nil {
		return step()
	}
	result := make(chan error, 1)
	go func() { result <- step() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-result:
		return err
	case <-time.After(grace):
		return fmt.Errorf("cleanup continues in the background: %w: %w", ctx.Err(), devices.Unreleased())
	}
}
