package grain

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"

	"railyard/actors/internal/clusterpb"
)

// This file carries entries from all topics of a member to all feeds of a node, with one open poll. A poll names only the feeds that have
// news for their topics: a confirmation, or credit. Its reply names only those that get something.

// pollLimit ends a poll that finds nothing. So a node that is alive is seen well within stallLimit.
const pollLimit = 2 * time.Second

type topicPart = clusterpb.TopicPart

// link is the polling end.
type link struct {
	all         *topics
	address, id string
	listed      atomic.Bool // the view has had the member
	// Owner of the rest: topics.mu.
	feeds           map[string]*feed // by id
	due             []*feed
	polling, nudged bool
}

// attach has a feed polled for. The link closes the result when that has ended.
func (t *topics) attach(f *feed, address string) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[address]
	if l == nil {
		l = &link{all: t, address: address, id: rand.Text(), feeds: make(map[string]*feed)}
		t.links[address] = l
		go l.run()
	}
	l.feeds[f.id], f.link, f.due, f.detached = f, l, false, make(chan struct{})
	l.add(f)
	return f.detached
}

// markDue has the next poll name a feed.
func (t *topics) markDue(f *feed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.link != nil {
		f.link.add(f)
	}
}

func (l *link) add(f *feed) {
	if !f.due {
		f.due, l.due = true, append(l.due, f)
	}
	if l.polling && !l.nudged {
		l.nudged = true
		go l.ask(&topicCall{Verb: clusterpb.TopicCall_NUDGE, Link: l.id}) //nolint:errcheck // the poll fails too, or ends by itself
	}
}

func (l *link) detach(f *feed) {
	delete(l.feeds, f.id)
	f.link = nil
	close(f.detached)
}

// run polls until the link has no feeds. After a failure they subscribe again, so nothing depends on what the member has got.
func (l *link) run() {
	for fresh := true; ; fresh = false {
		feeds, more, open := l.next()
		if !open {
			return
		}
		m := &topicCall{Verb: clusterpb.TopicCall_POLL, Link: l.id, Fresh: fresh, Now: more, Limit: int64(l.all.env.MaxMessage)}
		for _, f := range feeds {
			m.Parts = append(m.Parts, f.request())
		}
		reply, err := l.ask(m)
		feeds = l.feedsOf(reply, err != nil || reply.GetAgain())
		for i, f := range feeds {
			if f != nil {
				f.receive(reply.GetParts()[i])
			}
		}
		l.all.mu.Lock()
		for i, f := range feeds {
			switch {
			case f == nil || f.link != l:
			case reply.GetParts()[i].GetMoved():
				l.detach(f)
			default:
				l.add(f)
			}
		}
		l.all.mu.Unlock()
	}
}

// next returns the feeds that the next poll names, and reports whether others are due too. Without any feeds, it ends the link.
func (l *link) next() (feeds []*feed, more, open bool) {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	if len(l.feeds) == 0 {
		if l.all.links[l.address] == l {
			delete(l.all.links, l.address)
		}
		return nil, false, false
	}
	for size := 0; len(l.due) > 0 && size < int(l.all.piece); l.due[0], l.due = nil, l.due[1:] {
		if f := l.due[0]; f.link == l {
			f.due, feeds, size = false, append(feeds, f), size+len(f.name)+len(f.id)+entryOverhead
		}
	}
	l.polling, l.nudged = true, false
	return feeds, len(l.due) > 0, true
}

// feedsOf ends a poll, and returns the feed for each part of its reply, or nil.
func (l *link) feedsOf(reply *topicReply, failed bool) (feeds []*feed) {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	l.polling = false
	if failed {
		delete(l.all.links, l.address)
		for _, f := range l.feeds {
			l.detach(f)
		}
	}
	for _, p := range reply.GetParts() {
		feeds = append(feeds, l.feeds[p.GetFeed()])
	}
	return feeds
}

func (l *link) ask(m *topicCall) (*topicReply, error) {
	switch {
	case l.address != l.all.node.Address():
		ctx, cancel := context.WithTimeout(l.all.life, callLimit)
		defer cancel()
		if l.all.view.Load().has(l.address) {
			l.listed.Store(true)
		}
		return l.all.askNode(ctx, l.address, m, func() bool { return !l.listed.Load() || l.all.view.Load().has(l.address) })
	case m.GetVerb() == clusterpb.TopicCall_NUDGE:
		l.all.outlet(l.id, true).nudge()
		return new(topicReply), nil
	}
	return l.all.servePoll(m), nil
}

// outlet is the member's end of a link. It is safe for concurrent use.
type outlet struct {
	polled atomic.Pointer[time.Time]
	wake   chan struct{}

	mu sync.Mutex
	// Owner of the rest: mu.
	ready  []*reader
	nudged bool
}

// feedReader is the part of a reader that is a feed.
type feedReader struct {
	outlet *outlet // nil before its first poll
	// It is armed from its request until it is in the outlet's queue.
	armed, report bool
	credit        int64
}

func (r *reader) lastSeen() time.Time {
	if r.outlet != nil {
		return *r.outlet.polled.Load()
	}
	return r.seen
}

// outlet returns nil for a link that it has forgotten, unless create is set.
func (t *topics) outlet(id string, create bool) *outlet {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outlets[id] == nil && create {
		o := &outlet{wake: make(chan struct{}, 1)}
		o.polled.Store(new(time.Now()))
		t.outlets[id] = o
		go func() {
			for polled := true; polled; {
				polled = sleep(t.life, absenceLimit) && time.Since(*o.polled.Load()) < absenceLimit
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			delete(t.outlets, id)
		}()
	}
	return t.outlets[id]
}

func (o *outlet) push(r *reader) { o.signal(func() { o.ready = append(o.ready, r) }) }

func (o *outlet) nudge() { o.signal(func() { o.nudged = true }) }

func (o *outlet) signal(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// pop returns a reader that has something to get, or else nil and whether the poll must end.
func (o *outlet) pop() (r *reader, nudged bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.ready) == 0 {
		nudged, o.nudged = o.nudged, false
		return nil, nudged
	}
	r, o.ready[0], o.ready = o.ready[0], nil, o.ready[1:]
	return r, false
}

// servePoll takes a link's news, and waits for something to return.
func (t *topics) servePoll(m *topicCall) *topicReply {
	o := t.outlet(m.GetLink(), m.GetFresh())
	if o == nil || t.serving.Err() != nil {
		return &topicReply{Again: true}
	}
	o.polled.Store(new(time.Now()))
	defer func() { o.polled.Store(new(time.Now())) }()
	reply, size := new(topicReply), int64(0)
	for _, p := range m.GetParts() {
		if l := t.logOf(p.GetTopic()); l == nil || !l.arm(o, p) {
			reply.Parts = append(reply.Parts, &topicPart{Feed: p.GetFeed(), Moved: true})
			size += entryOverhead
		}
	}
	var limit <-chan time.Time
	for budget := min(t.piece, m.GetLimit()/2); size < budget; {
		r, nudged := o.pop()
		if r != nil {
			p, bytes := r.topic.part(o, r, budget-size, m.GetLimit(), size == 0)
			if size += bytes; p != nil {
				reply.Parts = append(reply.Parts, p)
			}
			continue
		}
		if nudged || m.GetNow() || len(reply.GetParts()) > 0 {
			break
		}
		if limit == nil {
			limit = time.After(pollLimit)
		}
		select {
		case <-o.wake:
		case <-limit:
			return reply
		case <-t.serving.Done():
			o.nudge()
		}
	}
	return reply
}

// arm takes a feed's request. It reports false if the feed is no reader of this log.
func (t *topic) arm(o *outlet, p *topicPart) bool {
	t.mu.Lock()
	defer t.unlock()
	r := t.readers[readerKey{feed: p.GetFeed()}]
	if r == nil || p.GetEpoch() != t.epoch {
		return false
	}
	t.log.confirm(&r.cursor, p.GetFirst())
	r.feedReader = feedReader{outlet: o, armed: true, report: p.GetReport(), credit: p.GetCredit()}
	if p.GetLeave() {
		t.unsubscribe(r.key)
	} else {
		t.wakeFeed(r)
	}
	return true
}

func (t *topic) wakeFeed(r *reader) {
	if r.armed && (r.report || r.credit > 0 && r.at < t.log.end()) {
		r.armed = false
		r.outlet.push(r)
	}
}

// part returns what a feed gets, which may be nil, and its size. Only the first part of a reply may exceed the budget.
func (t *topic) part(o *outlet, r *reader, budget, limit int64, first bool) (p *topicPart, size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case r.outlet != o:
		return nil, 0
	case r.gone:
		return &topicPart{Feed: r.key.feed, Moved: true, Leave: t.state != topicClosed, Epoch: t.epoch, End: t.log.end()}, entryOverhead
	}
	p, size = &topicPart{Feed: r.key.feed, Epoch: t.epoch, End: t.log.end(), Report: r.report}, entryOverhead
	p.First, p.Entries = t.log.read(&r.cursor, int(min(r.credit, maxLog)), min(r.credit, budget))
	for _, e := range p.GetEntries() {
		size += int64(len(e) + entryOverhead)
	}
	switch oversized := len(p.GetEntries()) == 1 && size > budget; {
	case oversized && !first:
		o.push(r)
		return nil, budget
	case oversized && size > limit: // an empty entry becomes a gap
		p.Entries[0] = nil
	}
	return p, size
}
