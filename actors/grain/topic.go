package grain

import (
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"railyard/internal/protoactor"
)

// This file wraps a topic's actor. Publishers may find its next activation before the holders do, so that keeps its first publications for
// the subscriptions that are renewed.

const (
	// heldHeader marks a request to a topic whose sender tells the holders. Its value is one of the next two.
	heldHeader = "railyard-held"
	original   = "new"
	renewal    = "renewed"

	// A topic that starts within replayTime after a change of the members keeps its publications for that long. All topics of a member
	// keep at most maxReplay bytes, and each message counts as replayOverhead more than its encoding.
	replayTime     = 15 * time.Second
	maxReplay      = 32 << 20
	replayOverhead = 128
	// replayBatch is the size up to which kept publications are joined.
	replayBatch = 64 << 10
)

// wrapTopics must precede the placement actor's start.
func (l *lookup) wrapTopics() {
	kind := l.cluster.GetClusterKind(cluster.TopicActorKind)
	if protoactor.Producer(kind.Props) == nil {
		return
	}
	kind.Props = kind.Props.Clone()
	protoactor.Reproduce(kind.Props, func(produce func() actor.Actor) actor.Actor {
		return &topic{lookup: l, inner: produce(), nodes: make(map[string]map[subscription]bool)}
	})
}

// topic is one activation. Owner: its actor.
type topic struct {
	*lookup
	inner actor.Actor
	name  string
	// nodes has the held subscriptions of PIDs on other nodes, by address. protoactor would keep those of a client that has ended.
	nodes  map[string]map[subscription]bool
	replay replay
}

// replay has a topic's first publications. It is safe for concurrent use.
type replay struct {
	mu sync.Mutex
	// served has the subscriptions that have missed nothing. It is nil unless publications are kept.
	served   map[subscription]bool
	batches  [][]proto.Message
	size     int64
	lastSize int64 // of the last batch
	missed   int   // the publications that have not fitted
}

// Receive implements actor.Actor.
func (t *topic) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *actor.Started:
		t.begin(cluster.GetClusterIdentity(c).GetIdentity())
	case *actor.Restarting: // it forgets its subscribers, and only its end tells their holders
		t.endReplay()
		c.Stop(c.Self())
	case *actor.Stopping:
		t.endReplay()
	case *cluster.PubSubBatch:
		if t.keep(m) {
			c = delivering{c, t}
		}
	case *cluster.SubscribeRequest:
		t.subscribe(c, subscriptionOf(t.name, m.GetSubscriber()))
	case *cluster.UnsubscribeRequest:
		t.unsubscribe(c, subscriptionOf(t.name, m.GetSubscriber()))
	case *actor.Terminated:
		t.dropNode(c, m)
	}
	t.inner.Receive(c)
}

func (t *topic) begin(name string) {
	t.name = name
	if changed := t.changed.Load(); changed != nil && time.Since(*changed) < replayTime {
		t.replay.served = make(map[subscription]bool)
		time.AfterFunc(replayTime, t.endReplay)
	}
}

func (t *topic) endReplay() {
	r := &t.replay
	r.mu.Lock()
	defer r.mu.Unlock()
	t.replaying.Add(-r.size)
	r.served, r.batches, r.size, r.missed = nil, nil, 0, 0
}

// keep copies a publication, since its publisher may reuse it. It reports whether the time for that still lasts.
func (t *topic) keep(batch *cluster.PubSubBatch) bool {
	r := &t.replay
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.served == nil {
		return false
	}
	for _, message := range batch.Envelopes {
		size := int64(proto.Size(message) + replayOverhead)
		if r.missed > 0 || t.replaying.Load()+size > maxReplay {
			r.missed++
			continue
		}
		t.replaying.Add(size)
		r.size += size
		if r.lastSize += size; len(r.batches) == 0 || r.lastSize > replayBatch {
			r.batches, r.lastSize = append(r.batches, nil), size
		}
		last := &r.batches[len(r.batches)-1]
		*last = append(*last, proto.Clone(message))
	}
	return true
}

// serve records that a subscription is up to date, and returns what it has lacked.
func (r *replay) serve(sub subscription) (batches [][]proto.Message, missed int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.served == nil || r.served[sub] {
		return nil, 0
	}
	r.served[sub] = true
	return r.batches, r.missed
}

func (t *topic) subscribe(c actor.Context, sub subscription) {
	mark := markOf(c)
	if address := sub.pid.address; mark != "" && address != "" && address != t.node.Address() {
		if t.nodes[address] == nil {
			t.nodes[address] = make(map[subscription]bool)
			c.Watch(actor.NewPID(address, cluster.PubSubDeliveryName))
		}
		t.nodes[address][sub] = true
	}
	batches, missed := t.replay.serve(sub)
	if mark != renewal {
		return
	}
	if missed > 0 {
		t.hooks.Log.Warn("a subscriber has missed publications while its topic moved",
			zap.String("topic", t.name), zap.Int("missed", missed))
	}
	if len(batches) == 0 {
		return
	}
	address := sub.pid.address
	if sub.ofGrain() { // as the topic does, or later publications could pass these
		address = t.Get(sub.subscriber().GetClusterIdentity()).GetAddress()
	}
	if address == "" {
		return
	}
	for _, batch := range batches {
		c.Send(actor.NewPID(address, cluster.PubSubDeliveryName), &cluster.DeliverBatchRequest{
			Subscribers: &cluster.Subscribers{Subscribers: []*cluster.SubscriberIdentity{sub.subscriber()}},
			PubSubBatch: &cluster.PubSubBatch{Envelopes: slices.Clip(batch)}, Topic: t.name,
		})
	}
}

func markOf(c actor.Context) string {
	if header := c.MessageHeader(); header != nil {
		return header.Get(heldHeader)
	}
	return ""
}

func (t *topic) unsubscribe(c actor.Context, sub subscription) {
	t.replay.serve(sub)
	address := sub.pid.address
	if delete(t.nodes[address], sub); t.nodes[address] != nil && len(t.nodes[address]) == 0 {
		delete(t.nodes, address)
		c.Unwatch(actor.NewPID(address, cluster.PubSubDeliveryName))
	}
	if markOf(c) == "" {
		go t.subscriptions.announce(sub, nil, true)
	}
}

// dropNode ends the subscriptions at a node whose session has ended. If it is alive, it renews them.
func (t *topic) dropNode(c actor.Context, end *actor.Terminated) {
	if end.GetWho().GetId() != cluster.PubSubDeliveryName {
		return
	}
	address := end.GetWho().GetAddress()
	if end.GetWhy() == actor.TerminatedReason_AddressTerminated { // otherwise the node may only have refused the watch
		for sub := range t.nodes[address] {
			t.inner.Receive(posing{c, &cluster.UnsubscribeRequest{Subscriber: sub.subscriber()}})
		}
	}
	delete(t.nodes, address)
}

// delivering is a context that shows who gets a publication. A topic with a store has subscribers of which it was not told.
type delivering struct {
	actor.Context
	topic *topic
}

// Send implements actor.Context.
func (d delivering) Send(to *actor.PID, message any) {
	if delivery, ok := message.(*cluster.DeliverBatchRequest); ok {
		for _, subscriber := range delivery.Subscribers.GetSubscribers() {
			d.topic.replay.serve(subscriptionOf(d.topic.name, subscriber))
		}
	}
	d.Context.Send(to, message)
}

// posing is a context with another message, which needs no answer.
type posing struct {
	actor.Context
	message any
}

// Message implements actor.Context.
func (p posing) Message() any { return p.message }

// Respond implements actor.Context.
func (posing) Respond(any) {}
