package actors

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/rma"
)

// localChunk is how much a local put or get copies under one lease. Between chunks it notices a cancel, and lets Revoke return.
const localChunk = 256 << 10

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
	if err := t.copyLocally(ctx, region); err != nil || notified == nil {
		return err
	}
	if n.sendLocal(ctx, notified, options.NotifyMessage, true) != nil { // the mailbox stayed full until ctx ended
		return t.canceled(ctx)
	}
	return nil
}

// notifiedLocally returns the actor that a local operation has to notify, or nil.
func (n *Node) notifiedLocally(kind rma.OpKind, options *rma.Options) (*actor.PID, error) {
	switch pid := options.NotifyPID; {
	case pid == nil || kind != rma.PutOp:
		return nil, nil
	case pid.GetId() == "":
		return nil, fmt.Errorf("notify: %w", ErrNoTarget)
	case !n.isLocal(pid.GetAddress()):
		return nil, fmt.Errorf("notify at %s, put to this node: %w", pid.GetAddress(), endpoint.ErrWrongNode)
	case actor.UnwrapEnvelopeMessage(options.NotifyMessage) == nil:
		return nil, fmt.Errorf("notify: %w", ErrNilMessage)
	default:
		return n.system.NewLocalPID(n.names.local(pid.GetId())), nil
	}
}

func (t *refOp) copyLocally(ctx context.Context, region *rma.Region) error {
	access := region.Read
	if t.kind == rma.PutOp {
		access = region.Write
	}
	for _, p := range t.pieces {
		for at := 0; at < len(p.Data); at += localChunk {
			switch {
			case ctx.Err() != nil:
				return t.canceled(ctx)
			case access(p.Offset+uint64(at), p.Data[at:min(at+localChunk, len(p.Data))]):
			case region.Revoked():
				return t.failure(rma.ErrRevoked)
			default:
				return t.failure(rma.ErrFault)
			}
		}
	}
	return nil
}
