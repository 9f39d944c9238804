package actors

import (
	"context"
	"time"

	"railyard/actors/internal/records"
	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/snapshot"
)

// This file has what a node does for the topics of package grain.

func (n *Node) initTopicHooks() {
	h := &n.hooks.Topics
	h.MaxMemory, h.MaxMessage, h.ShutdownWait = int64(min(n.cfg.MaxMemory, 1<<62)), int(n.cfg.MaxMessage), n.cfg.shutdownWait()
	h.Guarded = len(n.cfg.Allow) > 0 || n.cfg.Authorize != nil
	h.Authorize = func(peer, target, message string) error {
		return n.authorize(Access{Peer: peer, Target: n.names.local(target), Message: message})
	}
	h.LocalID = func(id string) string { return n.names.local(id) }
	h.Hold = func(bytes int64) { n.inlets.Hold(bytes) }
	h.Lost = func(topic string, count uint64, cause snapshot.LossCause, err error) {
		loss := records.Loss{Actor: "topic " + topic, Peer: n.address, Inbound: true, Cause: cause}
		n.records.incidents.LostMany(loss, count, err)
		n.records.losses.addMany(loss, count)
	}
}

// decodeScreened decodes a peer's message, and lets the topics check the actors that it names.
func (n *Node) decodeScreened(from *endpoint.Endpoint, d *session.Delivery) (any, error) {
	message, err := n.codec.DecodeDelivery(d)
	if topics := n.hooks.Topics.Get(); err == nil && topics != nil {
		topics.Screen(from.Address(), message)
	}
	return message, err
}

func (n *Node) topicCounts() snapshot.Topics {
	if topics := n.hooks.Topics.Get(); topics != nil {
		return topics.Report()
	}
	return snapshot.Topics{}
}

// finishTopics gives the subscribers of a node whose cluster was assembled by hand half of Shutdown's time.
func (n *Node) finishTopics(ctx context.Context) {
	topics := n.hooks.Topics.Get()
	if topics == nil {
		return
	}
	if deadline, limited := ctx.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	topics.Finish(ctx)
}
