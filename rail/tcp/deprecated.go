package tcp

import (
	"context"

	"railyard/rma"
)

// Attend returns at once.
//
// Deprecated: only the connection's reader goroutine reads it. Use rma.Op.Wait.
func (c *Conn) Attend(context.Context, *rma.Op) {}

// Interrupt does nothing.
//
// Deprecated: Attend does not block.
func (c *Conn) Interrupt() {}
