package actors

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/nodeapi"
	"railyard/rma"
	"railyard/wire"
)

// countCall records the result of Ask or AskAsync. It leaves out the framework's own calls, and the attempts of a call to a grain.
func (n *Node) countCall(ctx context.Context, to *actor.PID, err error) {
	if id := to.GetId(); id != nodeapi.PlacementID && id != nodeapi.ClaimsID && !wire.IsGroupHost(id) && !nodeapi.IsAttempt(ctx) {
		n.hooks.Outcomes.Count(outcomeOf(ctx, err))
	}
}

// outcomeOf classifies the error of a call. A ReplyError comes first, since it may wrap the error of the handler's own call.
func outcomeOf(ctx context.Context, err error) nodeapi.Outcome {
	if err == nil {
		return nodeapi.Answered
	}
	if _, answered := errors.AsType[*ReplyError](err); answered {
		return nodeapi.AnsweredWithError
	}
	if errors.Is(err, ErrBadReply) {
		return nodeapi.Answered
	}
	if errors.Is(err, context.Canceled) && errors.Is(ctx.Err(), context.Canceled) {
		return nodeapi.Canceled
	}
	if errors.Is(err, rma.ErrOutcomeUnknown) {
		return nodeapi.Unknown
	}
	return nodeapi.NotRun
}
