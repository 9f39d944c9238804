package grain

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/encoding/protowire"

	"railyard/actors"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/codec"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/base/cause"
	"railyard/internal/base/escape"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
	"railyard/rma"
	"railyard/snapshot"
)

// A topic is a grain with a numbered log (topic.go), which it passes to its next activation (topic_move.go). Each node with subscribers
// reads that into a log of its own (topic_feed.go), by one poll for all topics of a member (topic_link.go). The topic itself delivers to
// grains (topic_push.go). All members know who reads which topic (topic_directory.go). docs/internals/cluster.md has the reasons.
//
// This file has a node's calls to topics, and its actor for them. Locks are taken in this order: a topic's or a feed's, then any one other.

const (
	// callLimit bounds the calls to a topic that have no deadline of the application's. It outlasts a failover.
	callLimit = 30 * time.Second
	// callOverhead is kept free in a message, for the names beside a publication.
	callOverhead = 4 << 10
	// declaredPrefix and a topic's name are the name of the type that the topic was declared with.
	declaredPrefix = "topic/json:"
	unknownGap     = -1
)

type (
	topicCall  = clusterpb.TopicCall
	topicReply = clusterpb.TopicReply
)

var (
	errFellBehind = errors.New("it was stuck or out of reach while the topic's log was full")
	errLogLost    = errors.New("the topic or the subscriber has lost its member, or that member has an earlier release")
)

// topics is a node's part in all topics. It implements nodeapi.Topics, and is the actor nodeapi.TopicsID.
type topics struct {
	*lookup
	env     *nodeapi.TopicHooks
	ownKind bool // the application has its own kind for topics
	// Feeds have their own memory, since topics cannot get rid of their entries without them.
	topicMemory, feedMemory logMemory
	// piece is the size up to which entries are joined in a message.
	piece       int64
	directory   directory
	gaps        atomic.Uint64
	exclusions  atomic.Uint64 // the views without this node
	stallLogged atomic.Pointer[time.Time]
	releases    sync.Map // a memberRelease by address
	consents    consents
	finisher

	mu sync.Mutex
	// Owner of the rest: mu.
	logs       map[string]*topic // those that run here, or whose log waits for the next activation
	feeds      map[string]*feed
	links      map[string]*link   // by address
	outlets    map[string]*outlet // by the id of their link
	deliveries map[deliveryKey]*delivery
	closed     bool // Finish has begun
}

// newTopics replaces protoactor's topics, unless the application has its own. It must precede the placement actor's start.
func newTopics(l *lookup, isClient bool) *topics {
	env := &l.hooks.Topics
	t := &topics{
		lookup: l, env: env, ownKind: l.cluster.Config.Kinds[cluster.TopicActorKind] != nil, piece: min(1<<20, int64(env.MaxMessage)/2),
		topicMemory: logMemory{share: env.MaxMemory / 8, hold: env.Hold}, feedMemory: logMemory{share: env.MaxMemory / 8, hold: env.Hold},
		logs: make(map[string]*topic), feeds: make(map[string]*feed), links: make(map[string]*link), outlets: make(map[string]*outlet),
		deliveries: make(map[deliveryKey]*delivery),
	}
	t.directory.init(t)
	t.finisher.init(l.life)
	if isClient {
		return t
	}
	kind := l.cluster.GetClusterKind(cluster.TopicActorKind)
	switch {
	case !t.ownKind:
		kind.Props = kind.Props.Clone()
		protoactor.Reproduce(kind.Props, func(func() actor.Actor) actor.Actor { return &topic{all: t} })
	case env.Guarded:
		kind.Props = kind.Props.Clone(actor.WithSenderMiddleware(t.screenOwnKind))
	}
	return t
}

// runs reports whether a kind's grains are these topics.
func (t *topics) runs(kind string) bool { return kind == cluster.TopicActorKind && !t.ownKind }

// Publish implements nodeapi.Topics.
func (t *topics) Publish(ctx context.Context, name, declared string, messages []any) error {
	m, size := &topicCall{Entries: make([][]byte, len(messages))}, 0
	for i, message := range messages {
		entry, err := t.encode(message, declared)
		if err != nil {
			return grainError(name, cluster.TopicActorKind, err)
		}
		m.Entries[i], size = entry, size+len(entry)+protowire.SizeBytes(0)+protowire.SizeVarint(uint64(len(entry)))
	}
	if limit := t.env.MaxMessage - min(callOverhead, t.env.MaxMessage/2); size > limit {
		err := cause.Reword(rma.ErrTooLarge, "a publication has %d bytes; the limit is %d", size, limit)
		return grainError(name, cluster.TopicActorKind, err)
	}
	_, _, err := t.call(ctx, name, m, func() (any, error) { return oldPublication(messages) })
	return err
}

func (t *topics) encode(message any, declared string) ([]byte, error) {
	if declared == "" || t.hooks.Encodable(message) {
		return t.node.Encode(message)
	}
	text, err := codec.MarshalJSON(message)
	if err != nil {
		return nil, fmt.Errorf("encoding message type %T: %w", message, err)
	}
	return append(protowire.AppendString(nil, declaredPrefix+declared), text...), nil
}

// publication is a decoded entry. It never changes.
type publication struct {
	message  any
	typeName string
	err      error // why there is no message
	// epoch and number are its place in the topic's log. Without a message or an error, it only marks that the feed goes on there.
	epoch, number uint64
	// follows is nil, or for a mark the place in another log after which nothing is missing.
	follows *publication
}

func (t *topics) decode(entry []byte) *publication {
	name, size := protowire.ConsumeString(entry)
	p := &publication{typeName: name}
	switch family, isDeclared := strings.CutPrefix(name, declaredPrefix); {
	case len(entry) == 0:
		p.err = cause.Reword(rma.ErrTooLarge, "a publication exceeds this node's MaxMessage")
	case isDeclared:
		p.message, p.err = t.decodeDeclared(family, entry[size:])
	default:
		p.message, p.err = t.node.Decode(entry)
	}
	return p
}

func (t *topics) decodeDeclared(family string, text []byte) (message any, err error) {
	declared := nodeapi.Declared(family)
	if declared == nil {
		return nil, fmt.Errorf("this process has no topic.New for %q: %w", escape.Cut(family), actors.ErrUnknownType)
	}
	value := reflect.New(declared)
	bug := callback.Run(t.cluster.ActorSystem, "UnmarshalJSON", func() { err = json.Unmarshal(text, value.Interface()) })
	if err = cmp.Or(bug, err); err != nil {
		return nil, fmt.Errorf("message of type %v: %w: %w", declared, actors.ErrBadPayload, err)
	}
	return value.Elem().Interface(), nil
}

// open returns what a subscriber gets for a publication. check may be nil.
func (t *topics) open(name string, p *publication, check func(*publication) error) any {
	err := p.err
	if err == nil && check != nil {
		err = check(p)
	}
	if err != nil {
		return t.gap(name, 1, snapshot.LostRefused, err)
	}
	return p.message
}

// missed returns the gap for publications that a subscriber's node has not kept, or not got.
func (t *topics) missed(name string, count int64) *nodeapi.Gap {
	if count == unknownGap {
		return t.gap(name, count, snapshot.LostSessionEnded, errLogLost)
	}
	return t.gap(name, count, snapshot.LostNoCredit, errFellBehind)
}

// gap counts and logs a gap that a subscriber is about to get.
func (t *topics) gap(name string, count int64, kind snapshot.LossCause, reason error) *nodeapi.Gap {
	g := &nodeapi.Gap{Topic: name, Missed: count, Cause: reason}
	t.gaps.Add(1)
	t.env.Lost(name, uint64(max(count, 1)), kind, g)
	return g
}

// SetPID implements nodeapi.Topics. An actor is served by its own node.
func (t *topics) SetPID(ctx context.Context, name string, pid *actor.PID, on bool) error {
	return t.setPID(ctx, name, pid, on, noPeer)
}

// noPeer stands for a call of this node's application. A message may be from anywhere, whatever sender it names.
const noPeer = ""

// peerOf never returns noPeer.
func (t *topics) peerOf(sender *actor.PID) string {
	return cmp.Or(sender.GetAddress(), t.node.Address())
}

// setPID takes the address of the node that asks, or noPeer.
func (t *topics) setPID(ctx context.Context, name string, pid *actor.PID, on bool, peer string) error {
	switch {
	case pid.GetId() == "":
		return actors.ErrNoTarget
	case t.ownKind:
		return nodeapi.ErrNoTopics
	case t.isLocal(pid):
		return t.setLocal(ctx, name, t.env.LocalID(pid.GetId()), on, peer)
	}
	if err := checkIdentity(name); err != nil {
		return grainError(name, cluster.TopicActorKind, err)
	}
	ctx, cancel := withLimit(ctx)
	defer cancel()
	key := readerKey{address: pid.GetAddress(), id: pid.GetId()}
	news := &clusterpb.Subscriptions{Entries: []*entry{key.entry(name, now(), !on)}, Told: []string{key.address}}
	if r, err := t.tell(ctx, key.address, news); err != nil || r == currentRelease {
		return err
	}
	return t.setReader(ctx, name, key, on)
}

// SetGrain implements nodeapi.Topics.
func (t *topics) SetGrain(ctx context.Context, name, identity, kind string, on bool) error {
	if identity == "" || kind == "" {
		return cause.Reword(actors.ErrNoTarget, "a subscribing grain needs an identity and a kind")
	}
	if err := errors.Join(checkIdentity(identity), checkIdentity(kind)); err != nil {
		return grainError(identity, kind, err)
	}
	ctx, cancel := withLimit(ctx)
	defer cancel()
	if on {
		if err := t.checkSubscribable(ctx, name, identity, kind); err != nil {
			return err
		}
	}
	return t.setReader(ctx, name, readerKey{kind: kind, identity: identity}, on)
}

// CheckKind implements nodeapi.Topics.
func (t *topics) CheckKind(kind string) error {
	members := t.view.Load().list()
	if kind == "" || len(members) == 0 || slices.ContainsFunc(members, func(m *cluster.Member) bool { return m.HasKind(kind) }) {
		return nil
	}
	return whyNotActivated(members, kind)
}

// setReader changes a subscription that the topic serves itself.
func (t *topics) setReader(ctx context.Context, name string, key readerKey, on bool) error {
	reply, pid, err := t.call(ctx, name, key.change(on), nil)
	if err == nil && reply == nil {
		return t.setAtOldRelease(ctx, name, pid, key, on)
	}
	return err
}

func withLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, limited := ctx.Deadline(); limited {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, callLimit)
}

// call asks a topic, wherever it is, and returns its PID too. If its member has an earlier release, the reply is nil, and that has got the
// message from old, unless old is nil. Only a publication is not repeated after an unknown outcome.
func (t *topics) call(ctx context.Context, name string, m *topicCall,
	old func() (any, error)) (reply *topicReply, at *actor.PID, err error) {
	if t.ownKind {
		return nil, nil, nodeapi.ErrNoTopics
	}
	if err := checkIdentity(name); err != nil {
		return nil, nil, grainError(name, cluster.TopicActorKind, err)
	}
	for {
		reply, err = retry(ctx, t.cluster, name, cluster.TopicActorKind, func(ctx context.Context, pid *actor.PID) (*topicReply, error) {
			at = pid
			return t.attempt(ctx, pid, m, old)
		})
		if reply.GetOwnKind() {
			return nil, nil, nodeapi.ErrNoTopics
		}
		repeatable := m.GetVerb() != clusterpb.TopicCall_PUBLISH && errors.Is(err, rma.ErrOutcomeUnknown)
		if !reply.GetAgain() && (!repeatable || !t.wait(ctx, t.view.Load(), firstPause)) {
			return reply, at, err
		}
	}
}

// askNode asks a node's actor for topics, for as long as the reply is wanted.
func (t *topics) askNode(ctx context.Context, address string, m *topicCall, wanted func() bool) (*topicReply, error) {
	ctx, cancel := while(ctx, wanted)
	defer cancel()
	return actors.Ask[*topicReply](nodeapi.Attempt(ctx, findLimit), t.node, actor.NewPID(address, nodeapi.TopicsID), m)
}

// while returns a context that ends once wanted has returned false at two ticks in a row. A member's last replies can follow its goodbye.
func while(ctx context.Context, wanted func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(busyTick, func() {
		for before := true; ctx.Err() == nil; sleep(ctx, busyTick) {
			now := wanted()
			if !now && !before {
				cancel()
			}
			before = now
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// sleep reports whether the time has passed before the end of ctx.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// stays returns a function that reports whether a node has not left the view since this call.
func (t *topics) stays(address string) func() bool {
	listed := t.view.Load().has(address) && address != t.node.Address()
	return func() bool { return !listed || t.view.Load().has(address) }
}

// answers reports whether a node is a member, and not known to be silent.
func (t *topics) answers(address string) bool {
	return t.view.Load().has(address) && !t.hooks.Census.Silent(address)
}

func (t *topics) reply(to *actor.PID, message any) {
	if to != nil {
		t.cluster.ActorSystem.Root.Send(to, message)
	}
}

// Receive implements actor.Actor.
func (t *topics) Receive(c actor.Context) {
	sender := c.Sender()
	if encoded, ok := c.Message().([]byte); ok && sender != nil {
		t.receiveSubscriptions(encoded, sender)
	}
	m, ok := c.Message().(*topicCall)
	if !ok || sender == nil {
		return
	}
	switch m.GetVerb() {
	case clusterpb.TopicCall_POLL:
		go func() { t.reply(sender, t.servePoll(m)) }()
	case clusterpb.TopicCall_START:
		go func() { t.reply(sender, t.serveStart(sender.GetAddress(), m)) }()
	case clusterpb.TopicCall_TAKE:
		go func() { t.reply(sender, t.serveTake(m)) }()
	case clusterpb.TopicCall_DELIVER:
		t.beginDelivery(sender, m)
	case clusterpb.TopicCall_RECALL:
		t.recall(deliveryKey{m.GetTopic(), m.GetActivation()})
		c.Respond(new(topicReply))
	case clusterpb.TopicCall_PROGRESS:
		c.Respond(&topicReply{End: t.progress(deliveryKey{m.GetTopic(), m.GetActivation()})})
	case clusterpb.TopicCall_NUDGE:
		t.outlet(m.GetLink(), true).nudge()
		c.Respond(new(topicReply))
	default:
		c.Respond(fmt.Errorf("a call about a topic has the unknown verb %d: %w", m.GetVerb(), actors.ErrBadMessage))
	}
}

// logOf returns the topic that has a log here, or nil.
func (t *topics) logOf(name string) *topic {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.logs[name]
}

func (t *topics) list() ([]*topic, []*feed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.logs)), slices.Collect(maps.Values(t.feeds))
}

// observe takes each view.
func (t *topics) observe(v *view) {
	t.forgetReleases(v)
	if !v.has(t.node.Address()) {
		t.exclusions.Add(1)
	}
	if t.placement != nil && !t.ownKind {
		t.directory.follow(v)
		go func() { t.startOwn(t.directory.withReaders()) }()
	}
}

// startOwn starts those of some topics that belong to this member. After a crash, their grains would otherwise get no gap,
// and nobody would drop the feeds that have gone.
func (t *topics) startOwn(names []string) {
	v := t.view.Load()
	for _, name := range names {
		owner := v.owner(cluster.NewClusterIdentity(name, cluster.TopicActorKind))
		if owner == t.node.Address() && t.logOf(name) == nil && t.heirs.Load() == nil {
			ctx, cancel := context.WithTimeout(v.ctx, callLimit)
			_, _, _ = t.call(ctx, name, &topicCall{Verb: clusterpb.TopicCall_LOCATE}, nil) // the next view or call tries again
			cancel()
		}
	}
}

// Report implements nodeapi.Topics.
func (t *topics) Report() snapshot.Topics {
	s := snapshot.Topics{Gaps: t.gaps.Load()}
	add := func(name string, subscribers int, lag uint64) {
		if s.Subscribers += subscribers; lag > s.Lag {
			s.Lag, s.LagTopic = lag, name
		}
	}
	logs, feeds := t.list()
	s.Running = len(logs)
	for _, l := range logs {
		subscribers, lag := l.report()
		add(l.name, subscribers, lag)
	}
	for _, f := range feeds {
		subscribers, lag := f.report()
		add(f.name, subscribers, lag)
	}
	return s
}
