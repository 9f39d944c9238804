package actors

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/localcopy"
	"railyard/endpoint"
	"railyard/internal/protoactor/local"
	"railyard/rma"
)

// transferLocally runs an operation on this node's own memory, with the checks and results of a remote one.
func (n *Node) transferLocally(ctx context.Context, t *refOp) error {
	if n.ctx.Err() != nil {
		return t.failure(rma.ErrShutdown)
	}
	options := rma.Apply(t.opts)
	notified, err := n.notifiedLocally(t.kind, &options)
	if err != nil {
		return t.failure(err)
	}
	claim := rma.Claim{Region: t.target.Key.Region(), Token: t.target.Key.Token(), Want: rma.RemoteRead,
		Offset: t.target.Offset, Length: t.target.Len}
	if t.kind == rma.PutOp {
		claim.Want = rma.RemoteWrite
	}
	region, code := n.manager().Regions().Check(claim)
	if region == nil {
		return t.failure(rma.CodeError(code))
	}
	for _, p := range t.pieces {
		if _, ok := region.Slice(p.Offset, uint64(len(p.Data))); !ok { // a joined Ref has lost its layout
			return t.failure(rma.ErrFault)
		}
	}
	switch err := localcopy.Run(ctx, t.kind, region, t.pieces); {
	case errors.Is(err, rma.ErrCanceled):
		return t.canceled(ctx)
	case err != nil:
		return t.failure(err)
	case notified == nil:
		return nil
	}
	if local.Send(ctx, true, n.system, notified, options.NotifyMessage) != nil { // the mailbox stayed full until ctx ended
		return t.canceled(ctx)
	}
	return nil
}

// notifiedLocally returns the actor that a local operation has to notify, or nil. It replaces the notification with a copy.
func (n *Node) notifiedLocally(kind rma.OpKind, options *rma.Options) (*actor.PID, error) {
	switch pid := options.NotifyPID; {
	case pid == nil || kind != rma.PutOp:
		return nil, nil
	case pid.GetId() == "":
		return nil, fmt.Errorf("notify: %w", ErrNoTarget)
	case !n.isLocal(pid.GetAddress()):
		return nil, fmt.Errorf("%w, but at %s", endpoint.ErrWrongNode, pid.GetAddress())
	case actor.UnwrapEnvelopeMessage(options.NotifyMessage) == nil:
		return nil, fmt.Errorf("notify: %w", ErrNilMessage)
	}
	message, err := n.codec.Copy(options.NotifyMessage)
	if err != nil {
		return nil, fmt.Errorf("notify: %w", err)
	}
	options.NotifyMessage = message
	return n.system.NewLocalPID(n.names.local(options.NotifyPID.GetId())), nil
}
