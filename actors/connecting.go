package actors

import (
	"cmp"
	"context"

	"railyard/endpoint"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// connect connects to another node, until the caller's context ends or this node takes no new work.
func (n *Node) connect(caller context.Context, address string) (e *endpoint.Endpoint, err error) {
	ctx, done := context.WithCancel(caller)
	defer done()
	defer context.AfterFunc(n.ctx, done)()
	if list := splitAddresses(address); len(list) > 1 {
		e, err = n.manager().ConnectAny(ctx, list...)
	} else {
		e, err = n.manager().Connect(ctx, list[0])
	}
	if err != nil && n.ctx.Err() != nil {
		return nil, cause.Of(err, cmp.Or(caller.Err(), rma.ErrShutdown))
	}
	return e, cause.Of(err, caller.Err())
}
