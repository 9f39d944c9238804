package records

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/snapshot"
)

// This file finds the local actors that do not keep up with their messages from other nodes.
//
// No message carries a time. Instead the counts of each actor that has a backlog are sampled, and the oldest unprocessed message is at
// least as old as the first sample that included it. An actor without a backlog costs nothing.

// Queue is the state of one actor that has unprocessed messages from other nodes.
type Queue struct {
	Actor   string
	Mailbox Mailbox
	// Arrived counts all messages from other nodes, and Remote the unprocessed ones, whose memory is Bytes. Messages includes local ones.
	Arrived          int64
	Remote, Messages int
	Bytes            uint64
}

// Mailbox identifies an actor's queue for as long as Queue.Arrived keeps counting. Values are compared.
type Mailbox interface {
	// Senders returns the parts of the backlog, one for each session, in any order.
	Senders() []snapshot.Sender
}

const (
	// Samples are taken every sampleEvery, or so rarely that they take one part in sampleShare of a core.
	sampleEvery = 400 * time.Millisecond
	sampleShare = 200
	// maxTracked bounds the histories. An actor keeps its own while it has a backlog, so those that lack one have the youngest backlogs.
	maxTracked = 16 << 10
	// warnAfter is the age at which a backlog is logged.
	warnAfter = 10 * time.Second

	listedBacklogs = 5 // of the oldest, and of the longest
	listedSenders  = 3
)

// Backlogs follows the backlogs of one node. It is safe for concurrent use.
type Backlogs struct {
	// Queues yields each actor that has a backlog.
	Queues iter.Seq[Queue]
	Log    *zap.Logger

	mu sync.Mutex
	// Owner of the rest: mu.
	histories map[Mailbox]*history
	round     uint64
	due       time.Time
}

// found is a queue, and what its history adds.
type found struct {
	Queue
	age                 time.Duration
	arriving, processed float64
}

// ranking keeps the first few queues in some order.
type ranking struct {
	before func(a, b *found) bool
	list   []found
}

func (r *ranking) offer(f *found) {
	i := len(r.list)
	for i > 0 && r.before(f, &r.list[i-1]) {
		i--
	}
	if i < listedBacklogs {
		r.list = slices.Insert(r.list[:min(len(r.list), listedBacklogs-1)], i, *f)
	}
}

func older(a, b *found) bool {
	return cmp.Or(cmp.Compare(b.age, a.age), cmp.Compare(b.Messages, a.Messages), strings.Compare(a.Actor, b.Actor)) < 0
}

func longer(a, b *found) bool {
	return a.Messages > b.Messages || a.Messages == b.Messages && older(a, b)
}

// Sample takes a sample if one is due. The node calls it a few times a second while it receives messages.
func (t *Backlogs) Sample() {
	t.mu.Lock()
	due := !time.Now().Before(t.due)
	t.mu.Unlock()
	if due {
		t.sample(func(*found) {})
	}
}

// Report takes a sample, and returns the number of backlogs and the worst ones. A single message that has just arrived is no backlog.
func (t *Backlogs) Report() (count int, worst []snapshot.Backlog) {
	oldest, longest := ranking{before: older}, ranking{before: longer}
	t.sample(func(f *found) {
		if f.Messages > 1 || f.age > 0 {
			count++
			oldest.offer(f)
			longest.offer(f)
		}
	})
	for _, f := range longest.list {
		if !slices.ContainsFunc(oldest.list, func(o found) bool { return o.Mailbox == f.Mailbox }) {
			oldest.list = append(oldest.list, f)
		}
	}
	worst = make([]snapshot.Backlog, len(oldest.list))
	for i := range oldest.list {
		worst[i] = oldest.list[i].describe()
	}
	slices.SortStableFunc(worst, func(a, b snapshot.Backlog) int { return cmp.Compare(b.Age, a.Age) })
	return count, worst
}

// sample visits each queue. It logs a backlog once when it gets old, and only the oldest few if many do so together.
func (t *Backlogs) sample(visit func(*found)) {
	overdue := ranking{before: older}
	t.mu.Lock()
	now := time.Now()
	t.round++
	f := new(found)
	for q := range t.Queues {
		*f = found{Queue: q}
		if h := t.history(q.Mailbox); h != nil {
			h.round = t.round
			h.observe(now, f)
			if f.age >= warnAfter && !h.warned {
				h.warned = true
				overdue.offer(f)
			}
		}
		visit(f)
	}
	if maps.DeleteFunc(t.histories, func(_ Mailbox, h *history) bool { return h.round != t.round }); len(t.histories) == 0 {
		t.histories = nil
	}
	t.due = now.Add(max(sampleEvery, sampleShare*time.Since(now)))
	t.mu.Unlock()
	for i := range overdue.list {
		t.warn(overdue.list[i].describe())
	}
}

// history returns a mailbox's history, or nil if there is no space for one. Called with the lock held.
func (t *Backlogs) history(m Mailbox) *history {
	h := t.histories[m]
	if h == nil && len(t.histories) < maxTracked {
		if t.histories == nil {
			t.histories = make(map[Mailbox]*history)
		}
		h = new(history)
		t.histories[m] = h
	}
	return h
}

func (t *Backlogs) warn(b snapshot.Backlog) {
	fields := []zap.Field{zap.String("actor", b.Actor), zap.Int("messages", b.Messages), zap.Uint64("bytes", b.Bytes),
		zap.Duration("oldest", b.Age.Round(time.Second))}
	if len(b.Senders) > 0 {
		fields = append(fields, zap.String("peer", b.Senders[0].Peer))
	}
	t.Log.Warn("an actor is stuck or too slow for its messages", fields...)
}

func (f *found) describe() snapshot.Backlog {
	byPeer := make(map[string]snapshot.Sender) // a peer that has restarted has several sessions
	for _, s := range f.Mailbox.Senders() {
		sum := byPeer[s.Peer]
		byPeer[s.Peer] = snapshot.Sender{Peer: s.Peer, Messages: sum.Messages + s.Messages, Bytes: sum.Bytes + s.Bytes}
	}
	senders := slices.SortedFunc(maps.Values(byPeer), func(a, b snapshot.Sender) int {
		return cmp.Or(cmp.Compare(b.Messages, a.Messages), strings.Compare(a.Peer, b.Peer))
	})
	return snapshot.Backlog{
		Actor: f.Actor, Messages: f.Messages, Bytes: f.Bytes, Age: f.age, ArrivalRate: f.arriving, ProcessingRate: f.processed,
		Peers: len(senders), Senders: append([]snapshot.Sender{}, senders[:min(len(senders), listedSenders)]...),
	}
}
