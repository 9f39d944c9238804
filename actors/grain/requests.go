package grain

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// This file wraps the cluster's Request and RequestFuture, which generated clients use. It is generic, because the type of a future
// depends on the version of protoactor.

type (
	requestFunc[F any] func(c cluster.Context, identity, kind string, message any, options ...cluster.GrainCallOption) (F, error)
	futureFunc[F any]  func(system *actor.ActorSystem, timeout time.Duration) F
)

// requests is a cluster.Context that passes each request to the standard one for its kind's cache.
type requests[F protoactor.Future] struct {
	caches *caches
	future requestFunc[F]
	retry  cluster.GrainCallOption
}

func newRequests[F protoactor.Future](s *caches, future requestFunc[F], newFuture futureFunc[F]) requests[F] {
	return requests[F]{s, future, func(config *cluster.GrainCallConfig) {
		if protoactor.IsStandardContext(config.Context) { // the application's may have its own RequestFuture
			config.Context = any(retrying[F]{config.Context, newFuture}).(actor.SenderContext)
		}
	}}
}

// Request implements cluster.Context.
func (r requests[F]) Request(identity, kind string, message any, options ...cluster.GrainCallOption) (any, error) {
	reply, err := r.caches.of(kind).requests().Request(identity, kind, message, append(slices.Clip(options), r.retry)...)
	r.caches.hooks.Outcomes.CountGrain(kind, r.outcomeOf(reply, err))
	return reply, err
}

// outcomeOf classifies the result of the cluster's Request. A grain's error is a reply there, and a timeout does not say what has run.
func (r requests[F]) outcomeOf(reply any, err error) nodeapi.Outcome {
	if _, failed := reply.(error); failed && err == nil {
		return nodeapi.AnsweredWithError
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, actor.ErrTimeout) {
		return nodeapi.Unknown
	}
	return r.caches.hooks.OutcomeOf(err)
}

// RequestFuture implements cluster.Context.
func (r requests[F]) RequestFuture(identity, kind string, message any, options ...cluster.GrainCallOption) (F, error) {
	return r.future(r.caches.of(kind).futures(), identity, kind, message, options...)
}

// retrying is the sender of the cluster's Request. It tells a moving grain for how long the call can be held.
type retrying[F protoactor.Future] struct {
	actor.SenderContext
	newFuture futureFunc[F]
}

// RequestFuture implements actor.SenderContext.
func (r retrying[F]) RequestFuture(pid *actor.PID, message any, timeout time.Duration) F {
	future := r.newFuture(r.ActorSystem(), timeout)
	request := &actor.MessageEnvelope{Message: message, Sender: future.PID()}
	request.SetHeader(local.TimeoutHeader, strconv.FormatInt(int64(timeout), 10))
	r.Send(pid, request)
	return future
}
