package grain

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/proto"

	"railyard/actors"
	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/nodeapi"
)

// This file keeps each topic's readers on all members, so that a crash loses no subscription. A topic sends each change to the others,
// and all members send everything to a newcomer. Of two entries for one reader, the one with the higher stamp counts.

// endedFor is how long members remember the end of a grain's subscription, for those that have been away. Other readers that return by
// mistake are dropped again.
const endedFor = time.Hour

type entry = clusterpb.Subscriptions_Entry

// readerKey names a feed, a grain or a PID. The zero value names the topic itself, whose stamp is its generation.
type readerKey struct{ feed, kind, identity, address, id string }

func readerKeyOf(r interface {
	GetFeed() string
	GetKind() string
	GetIdentity() string
	GetAddress() string
	GetId() string
}) readerKey {
	return readerKey{r.GetFeed(), r.GetKind(), r.GetIdentity(), r.GetAddress(), r.GetId()}
}

func (k readerKey) message() *clusterpb.TopicReader {
	return &clusterpb.TopicReader{Feed: k.feed, Kind: k.kind, Identity: k.identity, Address: k.address, Id: k.id}
}

func (k readerKey) entry(topic string, stamp int64, ended bool) *entry {
	return &entry{Topic: topic, Feed: k.feed, Kind: k.kind, Identity: k.identity, Address: k.address, Id: k.id, Stamp: stamp, Ended: ended}
}

func (k readerKey) change(on bool) *topicCall {
	if on {
		return &topicCall{Verb: clusterpb.TopicCall_SUBSCRIBE, Reader: k.message()}
	}
	return &topicCall{Verb: clusterpb.TopicCall_UNSUBSCRIBE, Reader: k.message()}
}

// size bounds the size of the key in a message.
func (k readerKey) size() int { return len(k.String()) + entryOverhead }

// String returns a name for the log.
func (k readerKey) String() string {
	if k.feed != "" {
		return k.feed
	}
	return k.kind + k.address + "/" + k.identity + k.id
}

func now() int64 { return time.Now().UnixNano() }

type stamp struct {
	value int64
	ended bool
}

type subscription struct {
	topic string
	key   readerKey
}

// copyHolder is another member. Owner: directory.mu.
type copyHolder struct {
	id        string
	due       map[subscription]bool
	confirmed uint64 // the version up to which it has this member's changes
	sending   bool
}

// directory is safe for concurrent use.
type directory struct {
	all *topics

	mu sync.Mutex
	// Owner of the rest: mu.
	topics  map[string]map[readerKey]stamp
	holders map[string]*copyHolder // by address
	version uint64                 // it counts this member's changes
	changed chan struct{}          // it is closed and replaced when a holder confirms
	swept   time.Time
}

func (d *directory) init(all *topics) {
	d.all, d.changed = all, make(chan struct{})
	d.topics, d.holders = make(map[string]map[readerKey]stamp), make(map[string]*copyHolder)
}

func (d *directory) has(topic string, key readerKey) (live, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s, known := d.topics[topic][key]
	return known && !s.ended, known
}

func (d *directory) generation(topic string) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return uint64(d.topics[topic][readerKey{}].value)
}

func (d *directory) readers(topic string) (keys []readerKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, s := range d.topics[topic] {
		if !s.ended {
			keys = append(keys, key)
		}
	}
	return keys
}

// digest is the same for the same readers.
func (d *directory) digest(topic string) (sum uint64) {
	for _, key := range d.readers(topic) {
		hash := sha256.Sum256([]byte(key.String()))
		sum += binary.LittleEndian.Uint64(hash[:])
	}
	return sum
}

func (d *directory) entriesOf(topic string) (entries []*entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, s := range d.topics[topic] {
		entries = append(entries, key.entry(topic, s.value, s.ended))
	}
	return entries
}

// withReaders returns the topics that have any.
func (d *directory) withReaders() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, readers := range d.topics {
		for _, s := range readers {
			if !s.ended {
				names = append(names, name)
				break
			}
		}
	}
	return names
}

// change records a topic's own change of its readers, and has the members learn of it.
func (d *directory) change(topic string, key readerKey, ended bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.spread(subscription{topic, key}, stamp{max(now(), d.topics[topic][key].value+1), ended})
}

// announce has the members learn of a generation.
func (d *directory) announce(topic string, generation uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if int64(generation) > d.topics[topic][readerKey{}].value {
		d.spread(subscription{topic: topic}, stamp{int64(generation), true})
	}
}

func (d *directory) spread(sub subscription, s stamp) {
	d.put(sub, s)
	d.version++
	for address, h := range d.holders {
		h.due[sub] = true
		d.flush(address, h)
	}
}

// put stores an entry, and now and then forgets those that have ended long ago.
func (d *directory) put(sub subscription, s stamp) {
	if time.Since(d.swept) > absenceLimit {
		d.swept = time.Now()
		maps.DeleteFunc(d.topics, func(_ string, readers map[readerKey]stamp) bool {
			maps.DeleteFunc(readers, func(key readerKey, s stamp) bool {
				age := time.Duration(now() - s.value)
				return s.ended && (age > endedFor || age > absenceLimit && key.feed != "")
			})
			return len(readers) == 0
		})
	}
	if d.topics[sub.topic] == nil {
		d.topics[sub.topic] = make(map[readerKey]stamp)
	}
	d.topics[sub.topic][sub.key] = s
}

// merge applies another node's entries that are later than this one's. With news, all are, whatever the clocks say.
func (d *directory) merge(entries []*entry, news bool) {
	var changed []subscription
	d.mu.Lock()
	for _, e := range entries {
		sub := subscription{e.GetTopic(), readerKeyOf(e)}
		if known := d.topics[sub.topic][sub.key].value; news || e.GetStamp() > known {
			d.put(sub, stamp{max(e.GetStamp(), known+1), e.GetEnded()})
			changed = append(changed, sub)
		}
	}
	d.mu.Unlock()
	var idle []string
	for _, sub := range changed {
		if t := d.all.logOf(sub.topic); t != nil {
			t.reconcile(sub.key)
		} else if live, _ := d.has(sub.topic, sub.key); live && sub.key.kind != "" {
			idle = append(idle, sub.topic)
		}
	}
	if slices.Sort(idle); idle != nil {
		go d.all.startOwn(slices.Compact(idle))
	}
}

// follow takes a view.
func (d *directory) follow(v *view) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.holders, func(address string, h *copyHolder) bool { return v.members[address].GetId() != h.id })
	for address, m := range v.members {
		if d.holders[address] != nil || address == d.all.node.Address() {
			continue
		}
		h := &copyHolder{id: m.GetId(), due: make(map[subscription]bool)}
		d.holders[address] = h
		for topic, readers := range d.topics {
			for key := range readers {
				h.due[subscription{topic, key}] = true
			}
		}
		d.flush(address, h)
	}
}

// flush sends a member what is due, in a goroutine that ends when nothing is, or the member has left.
func (d *directory) flush(address string, h *copyHolder) {
	if h.sending {
		return
	}
	h.sending = true
	go func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		defer func() { h.sending = false }()
		for d.holders[address] == h && d.all.life.Err() == nil {
			due, version := h.due, d.version
			var entries []*entry
			for sub := range due {
				if s, known := d.topics[sub.topic][sub.key]; known {
					entries = append(entries, sub.key.entry(sub.topic, s.value, s.ended))
				}
			}
			h.due = make(map[subscription]bool)
			d.mu.Unlock()
			err := d.send(d.all.life, address, entries)
			again := err != nil && !errors.Is(err, actors.ErrNotAllowed) // both nodes have logged a refusal
			if again {
				sleep(d.all.life, lastPause)
			}
			d.mu.Lock()
			if again {
				for _, e := range entries {
					h.due[subscription{e.GetTopic(), readerKeyOf(e)}] = true
				}
				continue
			}
			h.confirmed = version
			close(d.changed)
			if d.changed = make(chan struct{}); len(h.due) == 0 {
				return
			}
		}
	}()
}

// send sends entries in messages of a bounded size.
func (d *directory) send(ctx context.Context, address string, entries []*entry) error {
	for len(entries) > 0 {
		m := new(clusterpb.Subscriptions)
		for size := 0; len(entries) > 0 && size < int(d.all.piece)/4; entries = entries[1:] {
			e := entries[0]
			if size += proto.Size(e); e.GetKind() != "" {
				m.Entries = append(m.Entries, e)
			} else {
				m.Readers = append(m.Readers, e)
			}
		}
		step, cancel := context.WithTimeout(ctx, findLimit)
		_, err := d.all.tell(step, address, m)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// await reports whether one of the members that answer, or each, has got this member's changes before ctx has ended.
func (d *directory) await(ctx context.Context, each bool) bool {
	d.mu.Lock()
	version := d.version
	d.mu.Unlock()
	for {
		var behind []string
		d.mu.Lock()
		changed, holders := d.changed, len(d.holders)
		for address, h := range d.holders {
			if h.confirmed < version {
				behind = append(behind, address)
			}
		}
		d.mu.Unlock()
		if !each && len(behind) < holders || !slices.ContainsFunc(behind, d.all.answers) {
			return true
		}
		select {
		case <-changed:
		case <-time.After(busyTick):
		case <-ctx.Done():
			return false
		}
	}
}

// receiveSubscriptions takes entries for the directory, or the subscription of one of this node's actors.
func (t *topics) receiveSubscriptions(encoded []byte, sender *actor.PID) {
	m := new(clusterpb.Subscriptions)
	if err := proto.Unmarshal(encoded, m); err != nil {
		t.reply(sender, fmt.Errorf("subscriptions: %w: %w", actors.ErrBadPayload, err))
		return
	}
	var reply any = new(cluster.Acknowledge)
	if m.GetHasFeeds() {
		reply = &topicReply{OwnKind: t.ownKind}
	} else if t.ownKind { // v0.13.0 then holds the subscriptions itself
		reply = new(actor.DeadLetterResponse)
	}
	if entries := m.GetEntries(); len(entries) == 1 && entries[0].GetId() != "" && !t.ownKind {
		go func() {
			switch err := t.setForPeer(t.peerOf(sender), entries[0], !m.GetHasFeeds()); {
			case errors.Is(err, nodeapi.ErrNoTopics):
				reply = &topicReply{OwnKind: true}
			case err != nil:
				reply = err
			}
			t.reply(sender, reply)
		}()
		return
	}
	if t.placement != nil && !t.ownKind {
		t.directory.merge(slices.Concat(m.GetEntries(), m.GetReaders()), len(m.GetTold()) > 0)
	}
	t.reply(sender, reply)
}

func (t *topics) setForPeer(peer string, e *entry, fromOld bool) error {
	err := t.setLocal(t.life, e.GetTopic(), t.env.LocalID(e.GetId()), !e.GetEnded(), peer)
	if err == nil && fromOld && !e.GetEnded() {
		t.withdrawAtOldRelease(e.GetTopic(), readerKeyOf(e))
	}
	return err
}
