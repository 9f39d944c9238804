package grain

import (
	"context"
	"errors"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/internal/nodeapi"
)

// A topic is a grain, whose next activation knows no subscribers. So other nodes hold each subscription: they watch the topic, and
// subscribe again when it has ended. holders.go says which nodes do, and topic.go gives their subscribers what they have missed.

// subscription names a topic and a subscriber, which is a PID or a grain.
type subscription struct {
	topic string
	pid   pidKey
	grain grainKey
}

type pidKey struct{ address, id string }

func pidKeyOf(pid *actor.PID) pidKey { return pidKey{pid.GetAddress(), pid.GetId()} }

func (k pidKey) pid() *actor.PID { return actor.NewPID(k.address, k.id) }

func subscriptionOf(topic string, s *cluster.SubscriberIdentity) subscription {
	return subscription{topic, pidKeyOf(s.GetPid()), keyOf(s.GetClusterIdentity())}
}

func (s subscription) ofGrain() bool { return s.pid == pidKey{} }

func (s subscription) subscriber() *cluster.SubscriberIdentity {
	if s.ofGrain() {
		id := cluster.NewClusterIdentity(s.grain.identity, s.grain.kind)
		return &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_ClusterIdentity{ClusterIdentity: id}}
	}
	return &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_Pid{Pid: s.pid.pid()}}
}

// subscriptions has those that this node holds. It is safe for concurrent use, and is the actor that watches for them.
type subscriptions struct {
	*lookup
	self *actor.PID

	mu sync.Mutex
	// Owner of the rest, and of the topics: mu.
	topics      map[string]*heldTopic
	activations map[pidKey]*heldTopic
	// subscribers has the process that a local PID had when it subscribed, since a name can be reused.
	subscribers map[pidKey]map[subscription]actor.Process
	holders
}

// heldTopic is a topic with subscriptions at this node.
type heldTopic struct {
	name string
	live map[subscription]int64 // the stamps
	// at is the activation that is watched, or zero, and last the one before. due has the subscriptions whose beginning or end it has yet
	// to learn.
	at, last pidKey
	due      map[subscription]bool
	// working is set while renew runs. Unless landed is nil, its request about flying is open until that is closed.
	working bool
	flying  subscription
	landed  chan struct{}
}

// The messages that subscriptions sends to its actor.
type (
	watch   pidKey
	unwatch pidKey
)

func newSubscriptions(l *lookup) *subscriptions {
	return &subscriptions{
		lookup: l, self: actor.NewPID(l.node.Address(), nodeapi.TopicsID), topics: make(map[string]*heldTopic),
		activations: make(map[pidKey]*heldTopic), subscribers: make(map[pidKey]map[subscription]actor.Process),
		holders: holders{ended: make(map[subscription]int64), behind: make(map[string]bool)},
	}
}

// Receive implements actor.Actor.
func (s *subscriptions) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case watch:
		c.Watch(pidKey(m).pid())
	case unwatch:
		c.Unwatch(pidKey(m).pid())
	case *actor.Terminated:
		s.noteEnd(pidKeyOf(m.GetWho()))
	case []byte:
		s.receive(m, c.Sender())
	}
}

func (s *subscriptions) post(message any) { s.cluster.ActorSystem.Root.Send(s.self, message) }

// hold begins to hold a subscription. at is the activation that has confirmed it, or zero. The caller holds mu.
func (s *subscriptions) hold(sub subscription, stamp int64, at pidKey) {
	t := s.topics[sub.topic]
	if t == nil {
		t = &heldTopic{name: sub.topic, live: make(map[subscription]int64), due: make(map[subscription]bool)}
		s.topics[sub.topic] = t
		s.follow(t, at)
	}
	t.live[sub] = stamp
	if !sub.ofGrain() {
		if s.subscribers[sub.pid] == nil {
			s.subscribers[sub.pid] = make(map[subscription]actor.Process)
			s.post(watch(sub.pid))
		}
		s.subscribers[sub.pid][sub] = s.processOf(sub.pid)
	}
	if at == (pidKey{}) || at != t.at || t.landed != nil && t.flying == sub {
		t.due[sub] = true
	}
	s.settle(t)
}

// drop ends the hold on a subscription, and with tell also the subscription. Unless the result is nil, a renewal is on its way until that
// is closed. The caller holds mu.
func (s *subscriptions) drop(sub subscription, tell bool) <-chan struct{} {
	t := s.topics[sub.topic]
	if t == nil {
		return nil
	}
	if _, held := t.live[sub]; held {
		delete(t.live, sub)
		delete(t.due, sub)
		if tell && t.at != (pidKey{}) {
			t.due[sub] = true
		}
		if delete(s.subscribers[sub.pid], sub); !sub.ofGrain() && len(s.subscribers[sub.pid]) == 0 {
			delete(s.subscribers, sub.pid)
			s.post(unwatch(sub.pid))
		}
		s.settle(t)
	}
	if t.flying != sub {
		return nil
	}
	return t.landed
}

// processOf returns the process that has a local PID now, or nil.
func (s *subscriptions) processOf(pid pidKey) actor.Process {
	if process, found := s.cluster.ActorSystem.ProcessRegistry.GetLocal(pid.id); found && pid.address == s.node.Address() {
		return process
	}
	return nil
}

// follow watches another activation of a topic, or none. The caller holds mu.
func (s *subscriptions) follow(t *heldTopic, at pidKey) {
	if t.at != (pidKey{}) {
		delete(s.activations, t.at)
		s.post(unwatch(t.at))
	}
	if t.at = at; at != (pidKey{}) {
		s.activations[at] = t
		s.post(watch(at))
	}
}

// settle starts the work that is due for a topic, or forgets one without subscriptions. The caller holds mu.
func (s *subscriptions) settle(t *heldTopic) {
	switch {
	case t.working:
	case len(t.due) > 0:
		t.working = true
		go s.renew(t)
	case len(t.live) == 0:
		s.follow(t, pidKey{})
		delete(s.topics, t.name)
	}
}

// noteEnd follows the end of a topic's activation or of a subscriber, or of the session with its node.
func (s *subscriptions) noteEnd(who pidKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.activations[who]; t != nil {
		delete(s.activations, who)
		t.at, t.last = pidKey{}, who
		clear(t.due)
		for sub := range t.live {
			t.due[sub] = true
		}
		s.settle(t)
	}
	successor := s.processOf(who)
	for sub, process := range s.subscribers[who] {
		if process == nil || process != successor {
			s.drop(sub, who.address == s.node.Address()) // another node may only be out of reach
		}
	}
	if s.subscribers[who] != nil {
		s.post(watch(who))
	}
}

// renew tells a topic what is due, until nothing is, or this node leaves.
func (s *subscriptions) renew(t *heldTopic) {
	for pause := firstPause; ; {
		if s.hasDeparted() { // the topics drop the subscribers of a member that has left
			return
		}
		done, err := s.renewOne(t)
		switch {
		case done:
			return
		case err == nil:
			pause = firstPause
		case !s.wait(s.life, s.view.Load(), pause):
			return
		default:
			pause = min(2*pause, lastPause)
		}
	}
}

// renewOne finds the topic, or else makes one request.
func (s *subscriptions) renewOne(t *heldTopic) (done bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(t.due) == 0 {
		t.working = false
		s.settle(t)
		return true, nil
	}
	if t.at == (pidKey{}) {
		var pid *actor.PID
		last := t.last
		s.unlocked(func() {
			pid, err = s.find(s.life, cluster.NewClusterIdentity(t.name, cluster.TopicActorKind), true)
			if err == nil && pidKeyOf(pid) == last { // its node may end each watch at once
				s.wait(s.life, s.view.Load(), lastPause)
			}
		})
		s.follow(t, pidKeyOf(pid))
		return false, err
	}
	for t.flying = range t.due {
		break
	}
	sub, at := t.flying, t.at
	_, live := t.live[sub]
	delete(t.due, sub)
	t.landed = make(chan struct{})
	s.unlocked(func() { err = s.tellTopic(at, sub, live) })
	close(t.landed)
	t.landed = nil
	if _, stillLive := t.live[sub]; at == t.at && (err != nil || live != stillLive) { // its end may have overtaken the renewal
		t.due[sub] = true
	}
	return false, err
}

func (s *subscriptions) unlocked(f func()) {
	s.mu.Unlock()
	defer s.mu.Lock()
	f()
}

// tellTopic renews or ends a subscription. It returns nil unless another attempt can help.
func (s *subscriptions) tellTopic(at pidKey, sub subscription, live bool) error {
	request := &actor.MessageEnvelope{Message: &cluster.UnsubscribeRequest{Subscriber: sub.subscriber()}}
	if live {
		request.Message = &cluster.SubscribeRequest{Subscriber: sub.subscriber()}
	}
	request.SetHeader(heldHeader, renewal)
	ctx, cancel := context.WithTimeout(s.life, findLimit)
	defer cancel()
	_, err := s.node.Ask(nodeapi.Attempt(ctx, firstConnect), at.pid(), request)
	if _, answered := errors.AsType[*actors.ReplyError](err); answered || errors.Is(err, actors.ErrNotAllowed) {
		return nil
	}
	return err
}
