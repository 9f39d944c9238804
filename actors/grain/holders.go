package grain

import (
	"context"
	"errors"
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
)

// A PID's subscription is held by its own node, and so ends with that. A grain outlives any node, so all members hold its subscriptions,
// and pass them on to newcomers. The node that has subscribed stands in for holders that refuse, as v0.12.0 does, or do not answer.

const (
	// tellLimit bounds the wait for the holders of a subscription that begins or ends.
	tellLimit = time.Second
	// endedFor is how long members remember the end of a grain's subscription, for those that have been away.
	endedFor = time.Hour
	// maxEntries bounds the entries of one message.
	maxEntries = 1000
)

type entry = clusterpb.Subscriptions_Entry

// holders is what a node needs to agree with the members on the subscriptions of grains. Owner: subscriptions.mu.
type holders struct {
	ended map[subscription]int64 // the stamps
	swept time.Time
	// behind has the members that catchUp runs for. It is true if that has yet to read this node's entries.
	behind map[string]bool
}

func (s subscription) entry(stamp int64, ended bool) *entry {
	return &entry{Topic: s.topic, Address: s.pid.address, Id: s.pid.id, Kind: s.grain.kind, Identity: s.grain.identity,
		Stamp: stamp, Ended: ended}
}

// announce tells the holders that a subscription has begun at an activation, or is about to end. In that case none renews it afterwards.
func (s *subscriptions) announce(sub subscription, at *actor.PID, ended bool) {
	self := s.node.Address()
	news := &clusterpb.Subscriptions{Entries: []*entry{sub.entry(time.Now().UnixNano(), ended)}, Told: []string{sub.pid.address},
		ActivationAddress: at.GetAddress(), ActivationId: at.GetId()}
	if sub.ofGrain() {
		news.Told = append(slices.Collect(maps.Keys(s.view.Load().members)), self)
	}
	ctx, cancel := context.WithTimeout(s.life, tellLimit)
	defer cancel()
	own := ended || sub.pid.address == self || sub.ofGrain() && s.placement != nil
	if own {
		awaitAll(ctx, s.merge(news))
	}
	var calls sync.WaitGroup
	var taken atomic.Bool
	silent := make([]string, len(news.GetTold()))
	for i, holder := range news.GetTold() {
		if holder != self {
			calls.Go(func() {
				if err := s.tellHolder(ctx, holder, news); err == nil {
					taken.Store(true)
				} else if sub.ofGrain() && !holdsNothing(err) {
					silent[i] = holder
				}
			})
		}
	}
	calls.Wait()
	silent = slices.DeleteFunc(silent, func(holder string) bool { return holder == "" })
	if !own && (!taken.Load() || len(silent) > 0) {
		s.merge(news)
	}
	s.noteBehind(silent)
}

func awaitAll(ctx context.Context, events []<-chan struct{}) {
	for _, event := range events {
		select {
		case <-event:
		case <-ctx.Done():
		}
	}
}

func (s *subscriptions) tellHolder(ctx context.Context, address string, m *clusterpb.Subscriptions) error {
	encoded, err := proto.Marshal(m)
	if err == nil {
		_, err = s.node.Ask(nodeapi.Attempt(ctx, firstConnect), actor.NewPID(address, nodeapi.TopicsID), encoded)
	}
	return err
}

// holdsNothing reports whether an error is from a node that lacks the actor, or keeps this one from it.
func holdsNothing(err error) bool {
	return errors.Is(err, actor.ErrDeadLetter) || errors.Is(err, actors.ErrNotAllowed)
}

// receive takes another node's entries, and answers once no renewal of those that have ended is on its way.
func (s *subscriptions) receive(encoded []byte, sender *actor.PID) {
	m := new(clusterpb.Subscriptions)
	if sender == nil || proto.Unmarshal(encoded, m) != nil {
		return
	}
	renewals := s.merge(m)
	if told := m.GetTold(); len(told) > 1 { // the sender may not know all members yet
		members := slices.Collect(maps.Keys(s.view.Load().members))
		s.noteBehind(slices.DeleteFunc(members, func(member string) bool { return slices.Contains(told, member) }))
	}
	go func() {
		awaitAll(s.life, renewals)
		s.cluster.ActorSystem.Root.Send(sender, new(cluster.Acknowledge))
	}()
}

// merge applies the entries that are news, whatever the clocks say, or are later than this node's. It returns the results of drop.
func (s *subscriptions) merge(m *clusterpb.Subscriptions) (renewals []<-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep()
	news := len(m.GetTold()) > 0
	for _, e := range m.GetEntries() {
		sub := subscription{e.GetTopic(), pidKey{e.GetAddress(), e.GetId()}, grainKey{e.GetKind(), e.GetIdentity()}}
		known, wasEnded := s.ended[sub]
		if t := s.topics[sub.topic]; t != nil {
			known = max(known, t.live[sub])
		}
		stamp, at := max(e.GetStamp(), known+1), pidKey{m.GetActivationAddress(), m.GetActivationId()}
		switch {
		case !news && e.GetStamp() <= known:
		case e.GetEnded():
			if sub.ofGrain() {
				s.ended[sub] = stamp
			}
			if landed := s.drop(sub, !news); landed != nil {
				renewals = append(renewals, landed)
			}
		case wasEnded: // this node may have told the topic so
			delete(s.ended, sub)
			s.hold(sub, stamp, pidKey{})
		default:
			s.hold(sub, stamp, at)
		}
	}
	return renewals
}

// sweep forgets the subscriptions that have ended long ago. The caller holds mu.
func (s *subscriptions) sweep() {
	if now := time.Now(); now.Sub(s.swept) > endedFor/10 {
		s.swept = now
		maps.DeleteFunc(s.ended, func(_ subscription, stamp int64) bool { return now.Sub(time.Unix(0, stamp)) > endedFor })
	}
}

// noteBehind has those members told of all grains' subscriptions. It does not block.
func (s *subscriptions) noteBehind(members []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, member := range members {
		if member == s.node.Address() || len(s.topics)+len(s.ended) == 0 {
			continue
		}
		if _, running := s.behind[member]; !running {
			go s.catchUp(member)
		}
		s.behind[member] = true
	}
}

// catchUp runs until a member has this node's entries or refuses them, or is none any more.
func (s *subscriptions) catchUp(member string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer delete(s.behind, member)
	for s.behind[member] && s.view.Load().has(member) && s.life.Err() == nil {
		s.behind[member] = false
		entries := s.grainEntries()
		var err error
		s.unlocked(func() {
			if err = s.tellAll(member, entries); err != nil && !holdsNothing(err) {
				s.wait(s.life, s.view.Load(), lastPause)
			}
		})
		switch {
		case err != nil:
			s.behind[member] = s.behind[member] || !holdsNothing(err)
		case s.placement == nil && !s.behind[member] && len(s.behind) == 1: // a client would miss their ends
			for _, e := range entries {
				s.drop(subscription{topic: e.GetTopic(), grain: grainKey{e.GetKind(), e.GetIdentity()}}, false)
			}
		}
	}
}

func (s *subscriptions) tellAll(member string, entries []*entry) error {
	for some := range slices.Chunk(entries, maxEntries) {
		ctx, cancel := context.WithTimeout(s.life, findLimit)
		err := s.tellHolder(ctx, member, &clusterpb.Subscriptions{Entries: some})
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// grainEntries returns all that this node knows of grains' subscriptions. The caller holds mu.
func (s *subscriptions) grainEntries() (entries []*entry) {
	s.sweep()
	for sub, stamp := range s.ended {
		entries = append(entries, sub.entry(stamp, true))
	}
	for _, t := range s.topics {
		for sub, stamp := range t.live {
			if sub.ofGrain() {
				entries = append(entries, sub.entry(stamp, false))
			}
		}
	}
	return entries
}
