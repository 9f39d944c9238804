package grain

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"railyard/actors/internal/clusterpb"
	"railyard/internal/base/escape"
	"railyard/snapshot"
)

// This file has a topic's activation. It waits for no subscriber, so it cannot deadlock with one.

// absenceLimit is how long a topic keeps a feed that does not poll, and runs without readers.
const absenceLimit = time.Minute

var errFeedAbsent = errors.New("a node with subscribers has been out of reach for a minute")

// topicState only advances.
type topicState int

const (
	topicStarting topicState = iota
	topicServing
	topicLeft   // its actor takes nothing more, but its readers go on until the next activation takes the log
	topicClosed // it has no log
)

// The messages that a topic gets from its own node.
type (
	inherited struct{ *inheritance }
	moveOn    struct{} // the placement actor lets it go
	unused    struct{}
)

// reader is a feed, a grain, or a PID on a node without feeds. Owner: its topic's mu.
type reader struct {
	cursor
	topic *topic
	key   readerKey
	gone  bool
	feedReader
	pushReader
}

// waiter is a publisher that gets its reply once the log is not full.
type waiter struct {
	sender *actor.PID
	reply  any
}

// topic is one activation, and outlives its actor while it has a log. It is safe for concurrent use.
type topic struct {
	all  *topics
	name string
	self *actor.PID
	// Owner of these three: its actor. early has the requests that have come before the log.
	early     []*actor.MessageEnvelope
	earlySize int
	leaving   bool

	// delivering ends when the log is taken or dropped, and pushes has the goroutines that deliver.
	delivering    context.Context
	endDeliveries context.CancelFunc
	pushes        sync.WaitGroup

	mu sync.Mutex
	// Owner of the rest: mu. epoch, generation and exclusions do not change after the start.
	state             topicState
	epoch, generation uint64
	exclusions        uint64
	log               topicLog[[]byte]
	readers           map[readerKey]*reader
	waiters           []waiter
	replies           []waiter // unlock sends them
	used              time.Time
	pieces            []*topicReply // what the next activation has yet to take
	old               oldReaders
}

// unlock releases mu, and then answers the publishers that may go on.
func (t *topic) unlock() {
	replies := t.replies
	t.replies = nil
	if len(t.waiters) > 0 && (t.state != topicServing || t.log.credit() > 0) {
		replies, t.waiters = append(replies, t.waiters...), nil
	}
	t.mu.Unlock()
	for _, w := range replies {
		t.all.reply(w.sender, w.reply)
	}
}

// Receive implements actor.Actor.
func (t *topic) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *actor.Started:
		t.name, t.self = cluster.GetClusterIdentity(c).GetIdentity(), c.Self()
		go func() { t.all.reply(t.self, inherited{t.all.inherit(t.name)}) }()
	case inherited:
		if !t.is(topicStarting) { // it is from before a restart
			return
		}
		t.start(m.inheritance)
		for _, e := range t.early {
			t.serve(e)
		}
		if t.early = nil; t.leaving {
			t.stop(c)
		}
	case moveOn: // a start must end first, or it could take the log away from the next activation
		if t.leaving = true; t.is(topicServing) {
			t.stop(c)
		}
	case unused:
		t.mu.Lock()
		idle := t.isUnused()
		t.unlock()
		if idle {
			t.stop(c)
		}
	case *actor.Stopping, *actor.Restarting:
		t.leave()
		for _, e := range t.early {
			t.all.reply(e.Sender, new(actor.DeadLetterResponse))
		}
	case watchNode, *actor.Terminated:
		t.followOldNode(c)
	case actor.SystemMessage, actor.AutoReceiveMessage:
	default:
		t.accept(&actor.MessageEnvelope{Header: headerOf(c), Message: m, Sender: c.Sender()})
	}
}

func (t *topic) is(state topicState) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state == state
}

func (t *topic) stop(c actor.Context) {
	t.leave()
	c.Stop(c.Self())
}

// accept serves a request, or keeps it until the start has ended. Beyond the size of a log, it keeps only its sender, who sends it again.
func (t *topic) accept(e *actor.MessageEnvelope) {
	if !t.is(topicStarting) {
		t.serve(e)
		return
	}
	if m, ok := e.Message.(*topicCall); ok {
		if t.earlySize > maxLog {
			e.Message = &topicReply{Again: true}
		}
		t.earlySize += proto.Size(m)
	}
	t.early = append(t.early, e)
}

func (t *topic) serve(e *actor.MessageEnvelope) {
	t.mu.Lock()
	defer t.unlock()
	t.used = time.Now()
	if t.state != topicServing { // the request has not run, and its sender looks for the next activation
		t.answer(e.Sender, new(actor.DeadLetterResponse))
		return
	}
	switch m := e.Message.(type) {
	case *topicReply:
		t.answer(e.Sender, m)
	case *topicCall:
		t.serveCall(e.Sender, m)
	default:
		t.serveProtoactor(e)
	}
}

func (t *topic) answer(sender *actor.PID, reply any) {
	t.replies = append(t.replies, waiter{sender, reply})
}

func (t *topic) serveCall(sender *actor.PID, m *topicCall) {
	switch key := readerKeyOf(m.GetReader()); {
	case m.GetVerb() == clusterpb.TopicCall_PUBLISH:
		t.publish(m.GetEntries(), sender, new(topicReply), &topicReply{Again: true})
	case m.GetVerb() == clusterpb.TopicCall_LOCATE || key == readerKey{}:
		t.answer(sender, &topicReply{Epoch: t.epoch, End: t.log.end()})
	case m.GetVerb() == clusterpb.TopicCall_SUBSCRIBE:
		r := t.subscribe(key, t.old.startOf(&t.log, isOldEpoch(m.GetEpoch())))
		if key.feed != "" {
			t.dropOldNode(sender.GetAddress())
			r.feedReader, r.seen = feedReader{}, time.Now()
		}
		if m.GetEpoch() > t.epoch { // it has read a later log, which this one's entries must not follow
			t.log.confirm(&r.cursor, t.log.end())
		}
		t.answerWhenCopied(sender, &topicReply{Epoch: t.epoch, First: r.at, End: t.log.end()}, &topicReply{Again: true})
	default:
		t.unsubscribe(key)
		t.answerWhenCopied(sender, new(topicReply), &topicReply{Again: true})
	}
}

// publish appends entries. A full log takes up to as much again, so that publishers keep their turns, and confirms that once it has space.
func (t *topic) publish(entries [][]byte, sender *actor.PID, confirmation, refusal any) {
	if t.log.credit() == 0 {
		t.old.release(&t.log)
	}
	if t.log.holders > 0 && (t.log.size >= 2*maxLog || t.log.memory.exhausted()) {
		t.waiters = append(t.waiters, waiter{sender, refusal})
		t.log.hurry()
		return
	}
	for _, e := range entries {
		t.log.add(e, len(e))
	}
	if t.log.size == 0 || t.log.credit() > 0 {
		t.answer(sender, confirmation)
	} else {
		t.waiters = append(t.waiters, waiter{sender, confirmation})
	}
	for _, r := range t.readers {
		t.wake(r)
	}
}

// wake has a reader get what is due for it.
func (t *topic) wake(r *reader) {
	if r.key.feed != "" {
		t.wakeFeed(r)
	} else {
		t.wakePush(r)
	}
}

// subscribe returns a reader. A new one begins at that entry, and the members learn of it.
func (t *topic) subscribe(key readerKey, at uint64) *reader {
	if t.readers[key] == nil {
		t.all.directory.announce(t.name, t.generation)
		t.all.directory.change(t.name, key, false)
		t.add(key, at, 0)
	}
	return t.readers[key]
}

func (t *topic) unsubscribe(key readerKey) {
	t.all.directory.change(t.name, key, true)
	t.remove(key)
}

// answerWhenCopied replies once another member knows the readers, so that a crash cannot undo the change.
func (t *topic) answerWhenCopied(sender *actor.PID, confirmation, refusal any) {
	go func() {
		ctx, cancel := context.WithTimeout(t.all.life, findLimit)
		defer cancel()
		if t.all.directory.await(ctx, false) {
			t.all.reply(sender, confirmation)
		} else {
			t.all.reply(sender, refusal)
		}
	}()
}

func (t *topic) add(key readerKey, at uint64, missed int64) {
	r := &reader{topic: t, key: key}
	r.missed = missed
	t.readers[key] = r
	t.log.confirm(&r.cursor, at)
	t.old.add(t, key)
	t.wake(r)
}

func (t *topic) remove(key readerKey) {
	r := t.readers[key]
	if r == nil {
		return
	}
	delete(t.readers, key)
	t.old.remove(key)
	r.gone = true
	t.log.skip(&r.cursor)
	if r.outlet != nil {
		r.outlet.push(r)
	}
	if r.recall != nil {
		r.recall()
	}
}

// reconcile follows a change of the directory that another node has made.
func (t *topic) reconcile(key readerKey) {
	t.mu.Lock()
	defer t.unlock()
	switch live, _ := t.all.directory.has(t.name, key); {
	case t.state != topicServing:
	case !live:
		t.remove(key)
	case t.readers[key] == nil && key.kind != "": // a feed subscribes again by itself
		t.add(key, t.log.end(), unknownGap)
	}
}

// tick skips the readers that are stuck, and drops the feeds that have gone.
func (t *topic) tick() {
	t.mu.Lock()
	defer t.unlock()
	if t.state == topicClosed || t.all.life.Err() != nil {
		return
	}
	t.old.expire(&t.log)
	for key, r := range t.readers {
		switch seen := r.lastSeen(); {
		case key.feed != "" && time.Since(seen) > absenceLimit && t.state == topicServing:
			if unread := t.log.end() - r.at; unread > 0 {
				t.all.env.Lost(t.name, unread, snapshot.LostUnreachable, errFeedAbsent)
			}
			t.unsubscribe(key)
		case t.log.stalls(&r.cursor, seen):
			t.all.warnOfStall(t.name, key.String())
			t.log.skip(&r.cursor)
		}
	}
	if t.state == topicServing && t.isUnused() {
		t.answer(t.self, unused{})
	}
	t.log.schedule(t.log.size > 0 || len(t.waiters) > 0)
}

func (t *topic) isUnused() bool { return len(t.readers) == 0 && time.Since(t.used) > absenceLimit }

func (t *topic) report() (subscribers int, lag uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, r := range t.readers {
		if lag = max(lag, t.log.end()-r.at); key.feed == "" {
			subscribers++
		}
	}
	return subscribers, lag
}

// warnOfStall logs at most one line in stallLimit.
func (t *topics) warnOfStall(name, subscriber string) {
	if last := t.stallLogged.Load(); last != nil && time.Since(*last) < stallLimit || !t.stallLogged.CompareAndSwap(last, new(time.Now())) {
		return
	}
	t.hooks.Log.Warn("a topic goes on without a subscriber that is stuck or out of reach",
		zap.String("topic", escape.Cut(name)), zap.String("subscriber", escape.Cut(subscriber)))
}
