package grain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"

	"railyard/actors"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/snapshot"
)

// This file is for the nodes of v0.13.0, and for members with disthash. They know only protoactor's messages, and count any other as lost,
// so each member is first asked for its release. A topic there is used in protoactor's way until that activation ends, and subscribers
// there get their publications from protoactor's delivery actor. v0.13.0 takes the directory's grains for subscriptions that it holds.

const (
	// heldHeader marks a request to a topic whose sender holds the subscription, and renews it when the topic has moved.
	heldHeader = "railyard-held"
	original   = "new"
	renewal    = "renewed"
	// renewalTime is how long a topic that starts among such nodes keeps its first publications for renewals, unless its log is full.
	renewalTime = 15 * time.Second
	// A feed numbers the activations on such members from 1. The epochs of logs are times.
	oldEpochs = 1 << 32
)

type release int

const (
	unknownRelease release = iota
	currentRelease
	oldRelease
	ownTopics // the member's topics are the application's
)

type memberRelease struct {
	id string
	release
}

func isOldEpoch(epoch uint64) bool { return epoch != 0 && epoch < oldEpochs }

// tell sends subscriptions to a node, and returns its release.
func (t *topics) tell(ctx context.Context, address string, m *clusterpb.Subscriptions) (release, error) {
	m.HasFeeds = true
	encoded, err := proto.Marshal(m)
	if err != nil {
		return unknownRelease, err
	}
	answer, err := t.node.Ask(nodeapi.Attempt(ctx, findLimit), actor.NewPID(address, nodeapi.TopicsID), encoded)
	_, answered := errors.AsType[*actors.ReplyError](err)
	switch reply, current := answer.(*topicReply); {
	case reply.GetOwnKind():
		return ownTopics, nil
	case current:
		return currentRelease, nil
	case err == nil, !answered && errors.Is(err, actor.ErrDeadLetter) && !errors.Is(err, rma.ErrEndpointDown):
		return oldRelease, nil
	}
	return unknownRelease, err
}

// releaseWhile returns a member's release, and asks for it while it is wanted. Its error has no outcome.
func (t *topics) releaseWhile(ctx context.Context, address string, wanted func() bool) (release, error) {
	if address == t.node.Address() {
		return currentRelease, nil
	}
	id := t.view.Load().members[address].GetId()
	if known, found := t.releases.Load(address); found && known.(memberRelease).id == id {
		return known.(memberRelease).release, nil
	}
	ctx, cancel := while(ctx, wanted)
	defer cancel()
	r, err := t.tell(ctx, address, new(clusterpb.Subscriptions))
	switch {
	case err == nil:
		t.releases.Store(address, memberRelease{id, r})
	case errors.Is(err, rma.ErrOutcomeUnknown):
		err = cause.Reword(actor.ErrDeadLetter, "its member %s has not answered", address)
	}
	return r, err
}

func (t *topics) forgetReleases(v *view) {
	for address := range t.releases.Range {
		if !v.has(address.(string)) {
			t.releases.Delete(address)
		}
	}
}

// attempt is one attempt of call.
func (t *topics) attempt(ctx context.Context, pid *actor.PID, m *topicCall, old func() (any, error)) (*topicReply, error) {
	address := pid.GetAddress()
	r, err := t.releaseWhile(ctx, address, func() bool { return t.answers(address) })
	switch {
	case err != nil:
		return nil, err
	case r == ownTopics:
		return &topicReply{OwnKind: true}, nil
	case r == currentRelease:
		reply, err := actors.Ask[*topicReply](ctx, t.node, pid, m)
		if errors.Is(err, actors.ErrUnknownType) { // the member has been rolled back, and the view does not show that yet
			t.releases.Delete(address)
			return &topicReply{Again: true}, nil
		}
		return reply, err
	case old == nil:
		return nil, nil //nolint:nilnil // see call
	}
	request, err := old()
	if err == nil {
		_, err = t.node.Ask(ctx, pid, request)
	}
	return nil, err
}

func oldPublication(messages []any) (any, error) {
	all := new(cluster.PubSubBatch)
	for _, message := range messages {
		m, ok := message.(proto.Message)
		if !ok {
			return nil, fmt.Errorf("its member has an earlier release, which takes no %T: %w", message, actors.ErrNotProtobuf)
		}
		all.Envelopes = append(all.Envelopes, m)
	}
	return all, nil
}

func oldChange(key readerKey, on bool, mark string) *actor.MessageEnvelope {
	request := &actor.MessageEnvelope{Message: &cluster.UnsubscribeRequest{Subscriber: key.subscriber()}}
	if on {
		request.Message = &cluster.SubscribeRequest{Subscriber: key.subscriber()}
	}
	request.SetHeader(heldHeader, mark)
	return request
}

// setAtOldRelease changes a subscription as v0.13.0 does: all members hold a grain's, and learn of its end before the topic.
func (t *topics) setAtOldRelease(ctx context.Context, name string, at *actor.PID, key readerKey, on bool) error {
	announce := func() {
		ctx, cancel := context.WithTimeout(ctx, briefWait)
		defer cancel()
		members := slices.Collect(maps.Keys(t.view.Load().members))
		var calls sync.WaitGroup
		for _, address := range members {
			news := &clusterpb.Subscriptions{Entries: []*entry{key.entry(name, now(), !on)}, Told: members,
				ActivationAddress: at.GetAddress(), ActivationId: at.GetId()}
			calls.Go(func() { _, _ = t.tell(ctx, address, news) }) // a starting topic asks the others too
		}
		calls.Wait()
	}
	if !on && key.kind != "" {
		announce()
	}
	_, err := ask[any](ctx, t.node, t.cluster, name, cluster.TopicActorKind, oldChange(key, on, original))
	if on && key.kind != "" && err == nil {
		announce()
	}
	return err
}

// withdrawAtOldRelease ends the subscription that such a node has made for an actor here, which its feed serves now.
func (t *topics) withdrawAtOldRelease(name string, key readerKey) {
	ctx, cancel := context.WithTimeout(t.life, briefWait)
	defer cancel()
	withdrawal := func() (any, error) { return oldChange(key, false, renewal), nil }
	_, _, _ = t.call(ctx, name, &topicCall{Verb: clusterpb.TopicCall_LOCATE}, withdrawal) // its next publication may come twice
}

// deliverToOldRelease has no means to send a gap, or anything but protobuf. So this node counts those.
func (t *topics) deliverToOldRelease(ctx context.Context, address string, key readerKey, m *topicCall) (*topicReply, error) {
	all, lost := new(cluster.PubSubBatch), uint64(max(m.GetMissed(), 0))
	for _, e := range m.GetEntries() {
		if message, ok := t.decode(e).message.(proto.Message); ok {
			all.Envelopes = append(all.Envelopes, message)
		} else {
			lost++
		}
	}
	if len(all.Envelopes) > 0 {
		request := &cluster.DeliverBatchRequest{PubSubBatch: all, Topic: m.GetTopic(),
			Subscribers: &cluster.Subscribers{Subscribers: []*cluster.SubscriberIdentity{key.subscriber()}}}
		if err := t.node.Send(actors.FailFast(ctx), actor.NewPID(address, cluster.PubSubDeliveryName), request); err != nil {
			return nil, err
		}
	}
	if lost > 0 {
		t.env.Lost(m.GetTopic(), lost, snapshot.LostRefused, fmt.Errorf("%v has an earlier release, which takes only protobuf", key))
	}
	return &topicReply{Taken: uint32(max(len(m.GetEntries()), 1))}, nil
}

// followOldRelease subscribes an actor that fills the feed, and returns when that activation of the topic has ended.
func (f *feed) followOldRelease(at *actor.PID) error {
	all := f.all
	ctx, ended := context.WithCancel(f.open)
	defer ended()
	f.mu.Lock()
	mark, epoch, closing := renewal, f.epoch+1, f.closing
	if f.epoch == 0 {
		mark = original
	} else if !isOldEpoch(f.epoch) {
		epoch = uint64(now())%(oldEpochs/2) + 1
	}
	f.mu.Unlock()
	if closing {
		return errClosed
	}
	enter := func() { f.moveTo(epoch, 0) }
	root := all.cluster.ActorSystem.Root
	var stopped atomic.Bool
	self := root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			c.Watch(at)
		case *actor.Terminated:
			all.RemovePid(cluster.NewClusterIdentity(f.name, cluster.TopicActorKind), at)
			stopped.Store(m.GetWhy() == actor.TerminatedReason_Stopped)
			ended()
		case actor.SystemMessage, actor.AutoReceiveMessage:
		case proto.Message:
			f.mu.Lock()
			defer f.unlock()
			enter()
			f.add(&publication{message: m, typeName: string(proto.MessageName(m))}, proto.Size(m))
			f.offer()
		}
	}))
	defer func() { _ = root.PoisonFuture(self).Wait() }() // after the timeout, it has only its mailbox left
	key := readerKey{address: self.GetAddress(), id: self.GetId()}
	all.consent(f.name, self)
	if _, err := all.node.Ask(nodeapi.Attempt(ctx, findLimit), at, oldChange(key, true, mark)); err != nil {
		all.RemovePid(cluster.NewClusterIdentity(f.name, cluster.TopicActorKind), at)
		return cause.Reword(actor.ErrDeadLetter, "subscribing at %s: %v", at.GetAddress(), err)
	}
	f.mu.Lock()
	f.err = nil
	enter()
	f.offer()
	f.unlock()
	f.settle()
	<-ctx.Done()
	brief, cancel := context.WithTimeout(all.life, briefWait)
	defer cancel()
	if f.open.Err() != nil {
		_, _ = all.node.Ask(nodeapi.Attempt(brief, briefWait), at, oldChange(key, false, renewal)) // or it finds that the actor has stopped
	}
	delivery := all.cluster.ActorSystem.NewLocalPID(cluster.PubSubDeliveryName)
	_, _ = all.node.Ask(nodeapi.Attempt(brief, briefWait), delivery, batch{}) // it may still have the last publications
	f.mu.Lock()
	defer f.unlock()
	if f.emptied = (time.Time{}); stopped.Load() {
		f.emptied = time.Now()
	}
	return nil
}

// bridge returns the feed's place if it goes on without a gap in another log, of which one is on such a member. That takes the clean end
// of the last activation, and the first publications of the next, which v0.13.0 keeps for renewals too.
func (f *feed) bridge(epoch, at uint64) *publication {
	emptied := f.emptied
	f.emptied = time.Time{}
	if at != 0 || !isOldEpoch(epoch) && !isOldEpoch(f.epoch) || time.Since(emptied) > renewalTime {
		return nil
	}
	return &publication{epoch: f.epoch, number: f.at}
}

// oldReaders is what a topic keeps for such nodes. Owner: its mu.
type oldReaders struct {
	nodes map[string]map[readerKey]bool // the PIDs, by address
	first cursor                        // it holds the first publications
}

// watchNode makes a topic's actor watch an address.
type watchNode string

func headerOf(c actor.Context) map[string]string {
	if header := c.MessageHeader(); header != nil && header.Get(heldHeader) != "" {
		return map[string]string{heldHeader: header.Get(heldHeader)}
	}
	return nil
}

func (o *oldReaders) begin(log *topicLog[[]byte], amongOld bool) {
	if amongOld {
		log.confirm(&o.first, 0)
	}
}

func (o *oldReaders) release(log *topicLog[[]byte]) { log.skip(&o.first) }

func (o *oldReaders) expire(log *topicLog[[]byte]) {
	if time.Since(o.first.seen) > renewalTime || log.credit() == 0 {
		o.release(log)
	}
}

// startOf returns the place of a new reader.
func (o *oldReaders) startOf(log *topicLog[[]byte], renewed bool) uint64 {
	if renewed && o.first.holds {
		return 0
	}
	return log.end()
}

func (o *oldReaders) add(t *topic, key readerKey) {
	if key.address == "" {
		return
	}
	if o.nodes == nil {
		o.nodes = make(map[string]map[readerKey]bool)
	}
	if o.nodes[key.address] == nil {
		o.nodes[key.address] = make(map[readerKey]bool)
		t.answer(t.self, watchNode(key.address))
	}
	o.nodes[key.address][key] = true
}

func (o *oldReaders) remove(key readerKey) { delete(o.nodes[key.address], key) }

// followOldNode drops the PIDs of a node whose session has ended. If it is alive, it renews them.
func (t *topic) followOldNode(c actor.Context) {
	switch m := c.Message().(type) {
	case watchNode:
		c.Watch(actor.NewPID(string(m), cluster.PubSubDeliveryName))
	case *actor.Terminated:
		t.mu.Lock()
		defer t.unlock()
		if m.GetWhy() == actor.TerminatedReason_AddressTerminated && t.state == topicServing {
			t.dropOldNode(m.GetWho().GetAddress())
		}
	}
}

func (t *topic) dropOldNode(address string) {
	for key := range t.old.nodes[address] {
		t.unsubscribe(key)
	}
	delete(t.old.nodes, address)
}

// changeForOldRelease takes a request from the holder of a subscription, and reports false for any other.
func (t *topic) changeForOldRelease(e *actor.MessageEnvelope, key readerKey, on bool) bool {
	mark := e.GetHeader(heldHeader)
	if mark == "" || key == (readerKey{}) || key.kind == "" && key.address != e.Sender.GetAddress() {
		return false
	}
	switch _, known := t.all.directory.has(t.name, key); {
	case mark == renewal && key.kind != "" && known: // it may be outdated, and the directory is not
	case on:
		t.subscribe(key, t.old.startOf(&t.log, mark == renewal))
	default:
		t.unsubscribe(key)
	}
	return true
}
