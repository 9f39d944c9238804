package actors

import (
	"cmp"
	"context"

	"railyard/endpoint"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// connect connects to another node, until the caller's context ends or this node takes no new work. If list has several entries, they are
// raced instead of the address. A PID's address is never a list: the session has to be that of its route.
func (n *Node) connect(caller context.Context, address string, list ...string) (e *endpoint.Endpoint, err error) {
	if address == "" { // a PID without an address is a local one
		return nil, cause.During("connect", cause.Reword(endpoint.ErrOwnAddress, "the address is empty"))
	}
	if n.isLocal(address) {
		return nil, cause.During("connect to "+address, cause.Mark(endpoint.ErrOwnAddress))
	}
	if n.ctx.Err() != nil {
		return nil, cause.During("connect to "+address, rma.ErrShutdown)
	}
	ctx, done := context.WithCancel(caller)
	defer done()
	defer context.AfterFunc(n.ctx, done)()
	if len(list) > 1 {
		e, err = n.manager().ConnectAny(ctx, list...)
	} else {
		e, err = n.manager().Connect(ctx, address)
	}
	if err != nil && n.ctx.Err() != nil {
		return nil, cause.Of(err, cmp.Or(caller.Err(), rma.ErrShutdown))
	}
	return e, cause.Of(err, caller.Err())
}
