package actors

import (
	"context"
	"strings"

	"go.uber.org/zap"

	"railyard/actors/internal/stream"
	"railyard/internal/base/shutdown"
	"railyard/internal/protoactor"
	"railyard/wire"
)

// This file lets the application use the puts that its node has confirmed before a shutdown.

// OutlastsActors implements endpoint.Host. An actor that finishes its work may be reading a stream, or waiting for a future.
func (host) OutlastsActors(target string) bool { return stream.IsEnd(target) || isRequest(target) }

// finishNotifications refuses further puts that would notify an actor. It then waits for the notifications of those that have succeeded,
// and for the Awaits that they have begun.
func (s *stopper) finishNotifications(ctx context.Context, inNode bool) {
	n := s.node
	n.phase.Enter(shutdown.StoppingActors)
	manager := n.manager()
	if !manager.RefuseLatePuts() && !n.inlets.Notified() {
		return
	}
	var queued func() (work, actors int)
	w := s.newWait(ctx, s.withAwaits(func() (work, actors int) {
		if queued == nil {
			if manager.RefuseLatePuts() {
				return 1, 0
			}
			queued = n.inlets.Notifications()
		}
		return queued()
	}))
	s.drain(ctx, w, inNode)
	if _, actors := n.inlets.Notifications()(); !s.mayBeCallers(actors) {
		n.log.Warn("shutdown no longer waits for the notifications of successful puts", zap.Int("actors", actors))
	}
}

// releaseMemory ends Alloc. If the shutdown was clean, it also unmaps that memory, unless an actor may still use it.
func (s *stopper) releaseMemory(clean bool) error {
	return s.node.memory.Close(clean, s.node.memory.Len() > 0 && s.actorsBusy())
}

// actorsBusy reports whether an actor of the application has an unprocessed message or an open Await. Any of these may refer to memory
// that a put has filled.
func (s *stopper) actorsBusy() bool {
	if s.node.inlets.Awaited() {
		return true
	}
	for id, process := range protoactor.Actors(s.node.system) {
		own := strings.HasPrefix(id, wire.ReservedPrefix) || id == supervisorID
		if !own && protoactor.MailboxOf(process).Unprocessed() > 0 {
			return true
		}
	}
	return s.jobs.Open()
}
