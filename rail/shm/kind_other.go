//go:build !linux

package shm

import (
	"context"
	"errors"
	"fmt"

	"railyard/rail"
)

var errNotLinux = fmt.Errorf("shm: shared-memory rails need Linux: %w", errors.ErrUnsupported)

// Binding fails on this system.
func Binding() (rail.Binding, error) { return rail.Binding{}, errNotLinux }

// Dial implements rail.Kind.
func (*Kind) Dial(context.Context, string, string) (rail.Conn, error) { return nil, errNotLinux }

// Listen implements rail.Kind.
func (*Kind) Listen(context.Context, rail.Binding) (rail.Listener, error) { return nil, errNotLinux }
