package grain

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
	"railyard/rma"
	"railyard/snapshot"
)

// This file passes a topic's log to its next activation. That asks the members for the highest generation, and takes the log only if
// that generation has left it. A log is taken at most once, so two logs never have the same epoch.

const (
	// takeLimit bounds each request of a start to a member that is not known to be silent.
	takeLimit = 10 * time.Second
	// heirLimit is how long a log waits for the next activation, as in a cluster without a quorum.
	heirLimit = 10 * time.Minute
)

var errNotTaken = errors.New("no member has taken over the topic's log")

// inheritance is what a topic starts with.
type inheritance struct {
	generation uint64      // the highest so far
	log        *topicReply // nil if that generation has left none
	amongOld   bool        // a member has an earlier release
}

// inherit asks all members that answer.
func (t *topics) inherit(name string) *inheritance {
	start := &topicCall{Verb: clusterpb.TopicCall_START, Topic: name, Digest: t.directory.digest(name)}
	self := t.node.Address()
	own := t.serveStart(self, start)
	h, holder, left := &inheritance{generation: own.GetGeneration()}, self, own.GetLeft()
	var mu sync.Mutex
	var calls sync.WaitGroup
	for address := range t.view.Load().members {
		if address == self || !t.answers(address) {
			continue
		}
		calls.Go(func() {
			reply, r := t.askMember(address, start)
			mu.Lock()
			defer mu.Unlock()
			h.generation, h.amongOld = max(h.generation, reply.GetGeneration()), h.amongOld || r == oldRelease
			if reply.GetLeft() > left {
				holder, left = address, reply.GetLeft()
			}
		})
	}
	calls.Wait()
	if left != 0 && left >= h.generation {
		h.log = t.take(holder, &topicCall{Verb: clusterpb.TopicCall_TAKE, Topic: name, Generation: left})
	}
	return h
}

// askMember returns nil if the member gives no reply, or falls silent.
func (t *topics) askMember(address string, m *topicCall) (*topicReply, release) {
	ctx, cancel := context.WithTimeout(t.life, takeLimit)
	defer cancel()
	wanted := func() bool { return t.answers(address) }
	r, err := t.releaseWhile(ctx, address, wanted)
	if err != nil || r != currentRelease {
		return nil, r
	}
	reply, _ := t.askNode(ctx, address, m, wanted) // the subscribers get a gap if it has had the log
	return reply, r
}

// take fetches a log piece by piece. It returns nil if one is missing.
func (t *topics) take(holder string, m *topicCall) *topicReply {
	whole := new(topicReply)
	for {
		var piece *topicReply
		if holder == t.node.Address() {
			piece = t.serveTake(m)
		} else {
			piece, _ = t.askMember(holder, m)
		}
		if piece.GetEpoch() == 0 {
			return nil
		}
		whole.Epoch, whole.First = piece.GetEpoch(), piece.GetFirst()
		whole.Entries, whole.Readers = append(whole.Entries, piece.GetEntries()...), append(whole.Readers, piece.GetReaders()...)
		if !piece.GetMore() {
			return whole
		}
	}
}

// start ends topicStarting.
func (t *topic) start(h *inheritance) {
	all := t.all
	if before := all.logOf(t.name); before != nil {
		before.close(errNotTaken)
	}
	t.mu.Lock()
	defer t.unlock()
	t.state, t.used, t.readers = topicServing, time.Now(), make(map[readerKey]*reader)
	t.generation, t.exclusions = max(h.generation+1, uint64(now())), all.exclusions.Load()
	t.delivering, t.endDeliveries = context.WithCancel(all.life)
	t.log = topicLog[[]byte]{memory: &all.topicMemory, first: h.log.GetFirst(), timer: time.AfterFunc(idleTick, t.tick)}
	all.mu.Lock()
	all.logs[t.name] = t // first, so that it misses no change of the directory
	all.mu.Unlock()
	if t.epoch = h.log.GetEpoch(); t.epoch == 0 {
		t.epoch = t.generation
		t.old.begin(&t.log, h.amongOld)
	}
	var keeper cursor // it holds the entries until their readers do
	t.log.confirm(&keeper, t.log.end())
	for _, e := range h.log.GetEntries() {
		t.log.add(e, len(e))
	}
	for _, r := range h.log.GetReaders() {
		key := readerKeyOf(r)
		if live, known := all.directory.has(t.name, key); live || !known {
			t.add(key, r.GetCursor(), r.GetMissed())
		}
	}
	missed := int64(unknownGap)
	if h.amongOld && h.generation == 0 { // the last activation has had no log to lose
		missed = 0
	}
	for _, key := range all.directory.readers(t.name) {
		if t.readers[key] == nil {
			t.add(key, t.log.end(), missed)
		}
	}
	t.log.skip(&keeper)
	if len(t.readers) > 0 {
		all.directory.announce(t.name, t.generation)
	}
}

// serveStart answers a starting topic, which then has this node's entries for it.
func (t *topics) serveStart(asker string, m *topicCall) *topicReply {
	name := m.GetTopic()
	if asker != t.node.Address() && t.directory.digest(name) != m.GetDigest() {
		ctx, cancel := context.WithTimeout(t.life, findLimit)
		defer cancel()
		_ = t.directory.send(ctx, asker, t.directory.entriesOf(name)) // the other members have them too
	}
	reply := &topicReply{Generation: t.directory.generation(name)}
	if l := t.logOf(name); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if reply.Generation = max(reply.Generation, l.generation); l.state == topicLeft {
			reply.Left = l.generation
		}
	}
	return reply
}

// serveTake returns the next piece of a log. The first request recalls the open deliveries, so that each cursor is exact.
func (t *topics) serveTake(m *topicCall) *topicReply {
	l := t.logOf(m.GetTopic())
	if l == nil {
		return new(topicReply)
	}
	l.mu.Lock()
	first := l.state == topicLeft && l.generation == m.GetGeneration() && l.delivering.Err() == nil
	if first {
		l.endDeliveries()
	}
	l.mu.Unlock()
	if first {
		l.pushes.Wait()
	}
	l.mu.Lock()
	defer l.unlock()
	if first && l.state == topicLeft {
		l.pack()
	}
	if len(l.pieces) == 0 || l.generation != m.GetGeneration() {
		return new(topicReply)
	}
	piece := l.pieces[0]
	l.pieces = l.pieces[1:]
	piece.More = len(l.pieces) > 0
	return piece
}

// pack turns the log into pieces, and ends it.
func (t *topic) pack() {
	var size int64
	piece := func(more int) *topicReply {
		if size += int64(more); len(t.pieces) == 0 || size > t.all.piece {
			t.pieces, size = append(t.pieces, &topicReply{Epoch: t.epoch, First: t.log.first}), int64(more)
		}
		return t.pieces[len(t.pieces)-1]
	}
	piece(0)
	for _, e := range t.log.entries {
		p := piece(int(e.size))
		p.Entries = append(p.Entries, e.value)
	}
	for key, r := range t.readers {
		m, p := key.message(), piece(key.size())
		m.Cursor, m.Missed = r.at, r.missed
		p.Readers = append(p.Readers, m)
	}
	t.drop()
}

// drop ends the log. Its feeds then look for the next activation.
func (t *topic) drop() {
	t.state = topicClosed
	t.endDeliveries()
	t.old.release(&t.log)
	for key := range t.readers {
		t.remove(key)
	}
	t.log.timer.Stop()
}

// leave ends topicServing.
func (t *topic) leave() {
	t.mu.Lock()
	defer t.unlock()
	if t.state == topicServing {
		t.state = topicLeft
		t.old.release(&t.log)
		go t.bequeath(len(t.readers) > 0)
	}
}

// bequeath has the next activation start, which takes the log. If none does, the readers get what they can.
func (t *topic) bequeath(hasReaders bool) {
	ctx, cancel := context.WithTimeout(t.all.seeking, heirLimit)
	defer cancel()
	var err error
	for hasReaders {
		_, _, err = t.all.call(ctx, t.name, &topicCall{Verb: clusterpb.TopicCall_LOCATE}, nil)
		if err == nil || errors.Is(err, rma.ErrShutdown) || errors.Is(err, nodeapi.ErrNoTopics) || !sleep(ctx, lastPause) {
			break
		}
	}
	awaitProgress(t.all.serving, func() (uint64, time.Duration) { return t.progress(err == nil) })
	if err != nil {
		t.close(fmt.Errorf("%w: %w", errNotTaken, err))
	} else {
		t.close(errNotTaken)
	}
}

// progress is for awaitProgress. Without another member to go on, the grains have stopped, and only a feed that polls is worth a wait.
func (t *topic) progress(hasHeir bool) (done uint64, patience time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers {
		switch done += r.at; {
		case !r.holds || r.at == t.log.end():
		case hasHeir && r.key.feed == "", r.outlet != nil && time.Since(r.lastSeen()) < 2*pollLimit:
			patience = max(patience, t.all.env.ShutdownWait)
		default:
			patience = max(patience, busyTick)
		}
	}
	return done, patience
}

// close forgets the topic, and counts the publications that some reader lacks, unless the log has been taken.
func (t *topic) close(reason error) {
	t.mu.Lock()
	defer t.unlock()
	if t.state != topicClosed {
		var unread uint64
		for _, r := range t.readers {
			unread = max(unread, t.log.end()-r.at)
		}
		if unread > 0 {
			t.all.env.Lost(t.name, unread, snapshot.LostSessionEnded, reason)
		}
		t.drop()
	} else if len(t.pieces) > 0 {
		t.all.env.Lost(t.name, 1, snapshot.LostSessionEnded, reason)
	}
	t.pieces = nil
	t.all.mu.Lock()
	defer t.all.mu.Unlock()
	if t.all.logs[t.name] == t {
		delete(t.all.logs, t.name)
	}
}
