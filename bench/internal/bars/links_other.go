//go:build !linux

package bars

import (
	"context"
	"errors"

	"railyard/bench/internal/cell"
)

// HaveLinks reports whether loads with Spec.Mbit can run.
func HaveLinks() bool { return false }

// RunOverLinks fails: it needs the network namespaces of Linux.
func RunOverLinks(context.Context, cell.Cell) (cell.Result, error) {
	return cell.Result{}, errors.New("shaped links need Linux")
}
