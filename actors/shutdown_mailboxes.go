package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/actors/internal/inlet"
	"railyard/rail"
	"railyard/snapshot"
)

// This file has the step of Shutdown that follows the end of the sessions: actors handle the one-way messages that the node has confirmed.

var errUnhandled = errors.New("the node has shut down before the actor had handled the message")

// mailboxWait is the wait for those messages.
type mailboxWait struct {
	*stopper
	began    time.Time // of Shutdown
	progress inlet.Progress
}

// watchMailboxes is called when Shutdown begins, so that an actor which is stuck throughout costs Config.ShutdownWait only once.
func (s *stopper) watchMailboxes() *mailboxWait {
	return &mailboxWait{s, time.Now(), s.node.inlets.Progress()}
}

// finish waits for the messages, and then for the Awaits that are open.
func (w *mailboxWait) finish(ctx context.Context, inNode bool) error {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.node.cfg.OutageLimit)
		defer cancel()
	}
	return errors.Join(w.finishMessages(ctx), w.finishAwaits(ctx, inNode))
}

// finishAwaits waits for the Awaits that those messages have begun since the earlier steps.
func (w *mailboxWait) finishAwaits(ctx context.Context, inNode bool) error {
	w.jobs.IncludeRemote()
	wait := w.newWait(ctx, w.jobs.Remaining)
	wait.run(ctx, forever, w.stallLimit(wait, inNode))
	if open, _ := w.jobs.Remaining(); open > 0 {
		return fmt.Errorf("Awaits that have not finished: %d", open) //nolint:staticcheck // Await is a name
	}
	return nil
}

// finishMessages waits for the actors while any makes progress, and reports the messages that are left then.
func (w *mailboxWait) finishMessages(ctx context.Context) error {
	n := w.node
	left := slices.DeleteFunc(n.inlets.Unhandled(), func(u inlet.Unhandled) bool { return toleratesLoss(u.Actor) })
	// An actor that was waiting for a peer has only just been released, so even one that seems stuck gets a moment.
	moment, started, moved := part(ctx, 4, callerStall), time.Now(), w.began
	for {
		left = slices.DeleteFunc(left, func(u inlet.Unhandled) bool {
			if u.Moved(w.progress) {
				moved = time.Now()
			}
			return u.Remaining() <= 0
		})
		idle := time.Since(moved)
		stuck := idle >= n.cfg.shutdownWait() || idle >= moment && w.mayBeCallers(len(left))
		if len(left) == 0 || ctx.Err() != nil || stuck && time.Since(started) >= min(moment, n.cfg.shutdownWait()) {
			return w.abandon(left)
		}
		time.Sleep(inlet.PollPause(len(left)))
		n.inlets.Poll()
	}
}

// abandon reports the messages that are left, except those whose handlers are the callers of Shutdown. Their actors keep them.
func (w *mailboxWait) abandon(left []inlet.Unhandled) error {
	n, total, callers := w.node, 0, w.mayBeCallers(len(left))
	var actors []string
	for _, u := range left {
		peers, only := u.Abandon()
		if callers && only {
			peers = peers[min(len(peers), 1):]
		}
		if len(peers) == 0 {
			continue
		}
		for _, peer := range peers {
			n.records.dropped(peer, u.Actor, nil, snapshot.LostSessionEnded, errUnhandled)
		}
		n.events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: peers[0],
			Cause: fmt.Errorf("%d messages for %q: %w", len(peers), u.Actor, errUnhandled)})
		total, actors = total+len(peers), append(actors, u.Actor)
	}
	if total == 0 {
		return nil
	}
	others := ""
	if len(actors) > 1 {
		others = " and other actors"
	}
	return fmt.Errorf("messages from other nodes that were not handled: %d, at %q%s", total, actors[0], others)
}
