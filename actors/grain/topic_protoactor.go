package grain

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"

	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
	"railyard/snapshot"
)

// This file serves protoactor's calls for publishing and subscribing, and guards its delivery actor.

const (
	subscribeType = "cluster.SubscribeRequest"
	// defaultTimeout is protoactor's RequestTimeoutTime, which a failover outlasts.
	defaultTimeout = 5 * time.Second
)

// request takes those calls from the cluster's Request, unless the topic is the application's. protoactor does not pass on a publisher's
// context, so a call gets callLimit, unless the application has chosen a timeout.
func (t *topics) request(name string, message any, options []cluster.GrainCallOption) (reply any, served bool, err error) {
	var config cluster.GrainCallConfig
	for _, option := range options {
		option(&config)
	}
	if config.Timeout == 0 {
		if config.Timeout = t.cluster.Config.RequestTimeoutTime; config.Timeout == defaultTimeout {
			config.Timeout = callLimit
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), config.Timeout)
	defer cancel()
	switch m := actor.UnwrapEnvelopeMessage(message).(type) {
	case *cluster.PubSubBatch:
		if !t.ownKind {
			reply, err = new(cluster.PublishResponse), t.Publish(ctx, name, "", anys(m.Envelopes))
		}
	case *cluster.SubscribeRequest:
		reply, err = new(cluster.SubscribeResponse), t.set(ctx, name, m.GetSubscriber(), true, noPeer)
		if errors.Is(err, nodeapi.ErrNoTopics) {
			t.consent(name, m.GetSubscriber().GetPid())
		}
	case *cluster.UnsubscribeRequest:
		reply, err = new(cluster.UnsubscribeResponse), t.set(ctx, name, m.GetSubscriber(), false, noPeer)
		if err == nil && t.placement == nil && m.GetSubscriber().GetPid() != nil { // a client has yet to learn whose topic that is
			_, _, err = t.call(ctx, name, &topicCall{Verb: clusterpb.TopicCall_LOCATE}, nil)
		}
	}
	if err != nil && ctx.Err() != nil {
		err = cause.Mark(err, actor.ErrTimeout)
	}
	if err != nil {
		return nil, !errors.Is(err, nodeapi.ErrNoTopics), err
	}
	return reply, reply != nil, nil
}

func (t *topics) set(ctx context.Context, name string, s *cluster.SubscriberIdentity, on bool, peer string) error {
	if id := s.GetClusterIdentity(); id != nil {
		return t.SetGrain(ctx, name, id.GetIdentity(), id.GetKind(), on)
	}
	return t.setPID(ctx, name, s.GetPid(), on, peer)
}

func anys[T any](values []T) []any {
	all := make([]any, len(values))
	for i, v := range values {
		all[i] = v
	}
	return all
}

// serveProtoactor takes the same messages at the topic. They come from an earlier release, or from an application's own cluster.Context.
func (t *topic) serveProtoactor(e *actor.MessageEnvelope) {
	switch m := e.Message.(type) {
	case *cluster.Initialize: // a topic stops by itself once it has no subscribers
		t.answer(e.Sender, new(cluster.Acknowledge))
	case *cluster.PubSubBatch:
		entries := make([][]byte, len(m.Envelopes))
		for i, message := range m.Envelopes {
			var err error
			if entries[i], err = t.all.node.Encode(message); err != nil {
				t.answer(e.Sender, err)
				return
			}
		}
		t.publish(entries, e.Sender, new(cluster.PublishResponse), new(actor.DeadLetterResponse))
	case *cluster.SubscribeRequest:
		t.changeForProtoactor(e, m.GetSubscriber(), true, new(cluster.SubscribeResponse))
	case *cluster.UnsubscribeRequest:
		t.changeForProtoactor(e, m.GetSubscriber(), false, new(cluster.UnsubscribeResponse))
	case *cluster.NotifyAboutFailingSubscribersRequest:
		for _, report := range m.GetInvalidDeliveries() {
			key := subscriberKey(report.GetSubscriber())
			if key.address != "" && report.GetStatus() == cluster.DeliveryStatus_SubscriberNoLongerReachable && t.readers[key] != nil {
				t.unsubscribe(key)
			}
		}
		t.answer(e.Sender, new(cluster.NotifyAboutFailingSubscribersResponse))
	}
}

func (t *topic) changeForProtoactor(e *actor.MessageEnvelope, s *cluster.SubscriberIdentity, on bool, confirmation any) {
	if t.changeForOldRelease(e, subscriberKey(s), on) {
		t.answerWhenCopied(e.Sender, confirmation, new(actor.DeadLetterResponse))
		return
	}
	go func() {
		if err := t.all.set(t.all.life, t.name, s, on, t.all.peerOf(e.Sender)); err != nil {
			confirmation = err
		}
		t.all.reply(e.Sender, confirmation)
	}()
}

func subscriberKey(s *cluster.SubscriberIdentity) readerKey {
	pid, id := s.GetPid(), s.GetClusterIdentity()
	return readerKey{kind: id.GetKind(), identity: id.GetIdentity(), address: pid.GetAddress(), id: pid.GetId()}
}

func (k readerKey) subscriber() *cluster.SubscriberIdentity {
	if k.address != "" {
		return &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_Pid{Pid: actor.NewPID(k.address, k.id)}}
	}
	id := cluster.NewClusterIdentity(k.identity, k.kind)
	return &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_ClusterIdentity{ClusterIdentity: id}}
}

// consents has the actors that this node has itself subscribed to topics which use protoactor's delivery actor. It is safe for concurrent
// use.
type consents struct {
	mu        sync.Mutex
	processes map[[2]string]actor.Process // by topic and id
	kept      int                         // by the last sweep
}

func (t *topics) consent(name string, pid *actor.PID) {
	process, found := t.cluster.ActorSystem.ProcessRegistry.GetLocal(pid.GetId())
	if !t.env.Guarded || !found || !t.isLocal(pid) {
		return
	}
	c := &t.consents
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.processes) >= 2*c.kept {
		maps.DeleteFunc(c.processes, func(key [2]string, p actor.Process) bool { return !t.alive(key[1], p) })
		c.kept = len(c.processes)
	}
	if c.processes == nil {
		c.processes = make(map[[2]string]actor.Process)
	}
	c.processes[[2]string{name, pid.GetId()}] = process
}

func (t *topics) hasConsent(name string, pid *actor.PID) bool {
	t.consents.mu.Lock()
	defer t.consents.mu.Unlock()
	process := t.consents.processes[[2]string{name, pid.GetId()}]
	return process != nil && t.isLocal(pid) && t.alive(pid.GetId(), process)
}

func (t *topics) isLocal(pid *actor.PID) bool {
	return pid.GetAddress() == t.node.Address() || pid.GetAddress() == protoactor.NoHost
}

// Screen implements nodeapi.Topics. It removes the subscribers that a peer may not reach from a request to protoactor's delivery actor.
func (t *topics) Screen(peer string, message any) {
	m, ok := message.(*cluster.DeliverBatchRequest)
	if !ok || m.Subscribers == nil || m.PubSubBatch == nil {
		return
	}
	m.Subscribers.Subscribers = slices.DeleteFunc(m.Subscribers.Subscribers, func(s *cluster.SubscriberIdentity) bool {
		target := placementID + "/" + s.GetClusterIdentity().GetIdentity()
		if pid := s.GetPid(); pid != nil {
			if target = pid.GetId(); t.hasConsent(m.Topic, pid) {
				return false
			}
			if _, found := t.cluster.ActorSystem.ProcessRegistry.GetLocal(target); !found && t.isLocal(pid) {
				return t.refuse(peer, target, m) && t.forgetSubscriber(m.Topic, s)
			}
		}
		return t.refuse(peer, target, m)
	})
}

// refuse reports whether a delivery is forbidden, and counts it as lost if so.
func (t *topics) refuse(peer, target string, m *cluster.DeliverBatchRequest) bool {
	for _, message := range m.PubSubBatch.Envelopes {
		if err := t.env.Authorize(peer, target, string(proto.MessageName(message))); err != nil {
			t.env.Lost(m.Topic, uint64(len(m.PubSubBatch.Envelopes)), snapshot.LostRefused, err)
			return true
		}
	}
	return false
}

// forgetSubscriber reports an actor that has stopped to its topic, as the delivery actor would. It returns true.
func (t *topics) forgetSubscriber(name string, s *cluster.SubscriberIdentity) bool {
	report := &cluster.SubscriberDeliveryReport{Subscriber: s, Status: cluster.DeliveryStatus_SubscriberNoLongerReachable}
	request := &cluster.NotifyAboutFailingSubscribersRequest{InvalidDeliveries: []*cluster.SubscriberDeliveryReport{report}}
	go ask[any](t.life, t.node, t.cluster, name, cluster.TopicActorKind, request) //nolint:errcheck // the next delivery repeats it
	return true
}

// screenOwnKind is Screen for an application's topic on this member. That does not know who has subscribed or published.
func (t *topics) screenOwnKind(next actor.SenderFunc) actor.SenderFunc {
	return func(c actor.SenderContext, target *actor.PID, envelope *actor.MessageEnvelope) {
		if t.isLocal(target) {
			t.Screen(t.node.Address(), envelope.Message)
		}
		next(c, target, envelope)
	}
}
