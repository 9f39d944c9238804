package grain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/clusterpb"
	"railyard/internal/protoactor/local"
	"railyard/rma"
)

// This file delivers to grains. One delivery to a grain is open at a time, and its reply says exactly how much of it the activation has
// got. So the order holds when the grain moves or stops, and the rest goes to its next activation. The grain's member can return a
// delivery at any time, so a moving topic waits for no grain.

const (
	// maxDelivery is the size up to which entries are joined in a delivery.
	maxDelivery = 64 << 10
	// deliveryTime is when a delivery returns that has made progress, so that the topic sees that.
	deliveryTime = 500 * time.Millisecond
	// progressEvery is how often a topic asks about a grain that has taken nothing. It is well below stallLimit.
	progressEvery = time.Second
	// recallLimit bounds the wait for a delivery that has been recalled. It is below takeLimit.
	recallLimit = 4 * time.Second
)

// pushReader is the part of a reader that is no feed.
type pushReader struct {
	missed int64              // a gap that it has yet to get
	most   int                // how many entries its next delivery has, or 0 for maxBatch
	recall context.CancelFunc // nil unless push runs
}

func (t *topic) wakePush(r *reader) {
	if r.recall == nil && (r.missed != 0 || r.at < t.log.end()) && t.delivering.Err() == nil {
		var ctx context.Context
		ctx, r.recall = context.WithCancel(t.delivering)
		t.pushes.Go(func() { t.push(ctx, r) })
	}
}

// push runs until the reader has got everything, or ctx ends.
func (t *topic) push(ctx context.Context, r *reader) {
	for pause := firstPause; ; {
		m := t.nextDelivery(ctx, r)
		if m == nil {
			return
		}
		reply, err := t.deliver(ctx, r, m)
		if t.settle(r, m, reply, err) {
			pause = firstPause
		} else {
			sleep(ctx, pause)
			pause = min(2*pause, lastPause)
		}
	}
}

// nextDelivery returns entries or a gap, or nil if push must end.
func (t *topic) nextDelivery(ctx context.Context, r *reader) *topicCall {
	t.mu.Lock()
	defer t.unlock()
	from, entries := t.log.read(&r.cursor, cmp.Or(r.most, maxBatch), min(maxDelivery, t.all.piece))
	if from > r.at && r.missed != unknownGap {
		r.missed += int64(from - r.at)
	}
	if r.at = from; ctx.Err() != nil || r.missed == 0 && len(entries) == 0 {
		r.recall()
		r.recall = nil
		return nil
	}
	m := &topicCall{Verb: clusterpb.TopicCall_DELIVER, Topic: t.name, Generation: t.generation, Missed: r.missed}
	if r.missed == 0 {
		m.Entries = entries
	}
	return m
}

// settle records the result of a delivery, and reports whether that has made progress.
func (t *topic) settle(r *reader, m *topicCall, reply *topicReply, err error) bool {
	t.mu.Lock()
	defer t.unlock()
	count, taken := len(m.GetEntries()), int(reply.GetTaken())
	switch {
	case r.gone:
		return false
	case errors.Is(err, rma.ErrOutcomeUnknown):
		taken, r.missed = count, unknownGap
	case errors.Is(err, rma.ErrTooLarge) && count > 1:
		r.most = 1
		return true
	case errors.Is(err, rma.ErrTooLarge) && count == 1:
		taken, r.missed = 1, 1
	case taken == 0:
		r.most = 1 // the next activation may be far from ready
		return false
	case reply.GetUnsure():
		r.missed = unknownGap
	default:
		r.missed = 0
	}
	if taken = min(taken, count); taken < count {
		r.most = taken
	} else if r.most *= 4; r.most > maxBatch {
		r.most = 0
	}
	t.log.confirm(&r.cursor, r.at+uint64(taken))
	return err == nil
}

// deliver finds a reader and asks its node. The end of ctx recalls the delivery.
func (t *topic) deliver(ctx context.Context, to *reader, m *topicCall) (*topicReply, error) {
	all, key := t.all, to.key
	if t.isOutdated() {
		return nil, errLogLost
	}
	if key.address != "" {
		return all.deliverToOldRelease(ctx, key.address, key, m)
	}
	pid, err := locate(ctx, all.cluster, key.identity, key.kind)
	if err != nil {
		return nil, err
	}
	if t.isOutdated() { // the search may have outlasted an outage
		return nil, errLogLost
	}
	address := pid.GetAddress()
	stays := all.stays(address)
	var reply *topicReply
	switch r, unknown := all.releaseWhile(ctx, address, stays); {
	case unknown != nil:
		err = unknown
	case r != currentRelease:
		reply, err = all.deliverToOldRelease(ctx, address, key, m)
	default:
		m.Activation = pid.GetId()
		stop := t.followProgress(ctx, to, address, pid.GetId())
		reply, err = t.deliverTo(ctx, address, m, stays)
		stop()
	}
	if reply.GetTaken() == 0 {
		cacheOf(all.cluster, key.kind).RemoveByValue(key.identity, key.kind, pid)
	}
	return reply, err
}

// followProgress keeps a grain from counting as stuck while it works on what is ahead of a delivery in its mailbox. It asks only while
// the log is full.
func (t *topic) followProgress(ctx context.Context, r *reader, address, activation string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(progressEvery, func() {
		ask := &topicCall{Verb: clusterpb.TopicCall_PROGRESS, Topic: t.name, Activation: activation}
		for last := uint64(0); ctx.Err() == nil; sleep(ctx, progressEvery) {
			t.mu.Lock()
			waits := r.holds && t.log.credit() == 0
			t.mu.Unlock()
			if !waits {
				continue
			}
			if reply, err := t.all.askNode(ctx, address, ask, func() bool { return true }); err == nil && reply.GetEnd() != last {
				last = reply.GetEnd()
				t.mu.Lock()
				r.seen = time.Now()
				t.mu.Unlock()
			}
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// isOutdated reports whether the topic's member has been out of the cluster, so that another activation may have delivered what follows.
func (t *topic) isOutdated() bool { return t.exclusions != t.all.exclusions.Load() && t.is(topicLeft) }

func (t *topic) deliverTo(ctx context.Context, address string, m *topicCall, stays func() bool) (*topicReply, error) {
	all := t.all
	open, cancel := context.WithCancel(all.life)
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		defer cancel()
		limited, end := context.WithTimeout(open, recallLimit)
		defer end()
		recall := &topicCall{Verb: clusterpb.TopicCall_RECALL, Topic: t.name, Activation: m.GetActivation()}
		answers := func() bool { return !all.hooks.Census.Silent(address) }
		for pause := firstPause; answers() && limited.Err() == nil; pause = min(2*pause, lastPause) { // it can pass the delivery
			_, _ = all.askNode(limited, address, recall, answers)
			sleep(limited, pause)
		}
	})()
	return all.askNode(open, address, m, stays)
}

type deliveryKey struct{ topic, activation string }

// delivery is the other end, on the grain's member.
type delivery struct {
	*local.Handout
	unsure atomic.Bool
	timer  *time.Timer // Owner: topics.mu.
	draws  uint32      // the handout's Draws at its start. Owner: the node's actor.
}

// beginDelivery runs in the node's actor, so deliveries begin in the order of their arrival. Each ends the one before, whose topic has
// given up on it. One from an outdated activation of the topic is refused.
func (t *topics) beginDelivery(sender *actor.PID, m *topicCall) {
	name, id := m.GetTopic(), m.GetActivation()
	process, found := t.cluster.ActorSystem.ProcessRegistry.GetLocal(id)
	if !found || !strings.HasPrefix(id, placementID+"/") || m.GetGeneration() < t.directory.generation(name) || t.feedMemory.exhausted() ||
		len(m.GetEntries()) == 0 && m.GetMissed() == 0 {
		t.reply(sender, new(topicReply))
		return
	}
	t.directory.merge([]*entry{readerKey{}.entry(name, int64(m.GetGeneration()), true)}, false)
	key, d, entries := deliveryKey{name, id}, new(delivery), slices.Clone(m.GetEntries())
	t.recall(key)
	var size int64
	for _, e := range entries {
		size += int64(len(e) + entryOverhead)
	}
	t.feedMemory.add(size)
	missed, peer := m.GetMissed(), sender.GetAddress()
	d.Handout = local.NewHandout(max(len(entries), 1), func(i int) any {
		if missed != 0 {
			return t.missed(name, missed)
		}
		return t.open(name, t.decode(entries[i]), func(p *publication) error { return t.env.Authorize(peer, id, p.typeName) })
	}, func() {
		t.mu.Lock()
		if d.timer.Stop(); t.deliveries[key] == d {
			delete(t.deliveries, key)
		}
		t.mu.Unlock()
		taken := d.Taken()
		clear(entries[min(taken, len(entries)):]) // the mailbox of a stuck grain keeps the handout
		t.feedMemory.add(-size)
		go t.reply(sender, &topicReply{Taken: uint32(taken), Unsure: d.unsure.Load() && !t.alive(id, process)})
	})
	t.mu.Lock()
	t.deliveries[key] = d
	d.timer = time.AfterFunc(deliveryTime, func() { t.checkDelivery(key, d, process) })
	t.mu.Unlock()
	t.offer(d.Handout, id, process, &d.unsure)
	d.draws = d.Draws()
}

// checkDelivery returns a delivery that has made progress, or cannot, or whose memory others need.
func (t *topics) checkDelivery(key deliveryKey, d *delivery, process actor.Process) {
	if d.Taken() > 0 && !d.unsure.Load() || !t.alive(key.activation, process) || t.feedMemory.exhausted() || t.serving.Err() != nil {
		d.End()
		return
	}
	d.Remind()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.deliveries[key] == d {
		d.timer.Reset(deliveryTime)
	}
}

// progress returns how many handlers the grain of an open delivery has begun during it.
func (t *topics) progress(key deliveryKey) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := t.deliveries[key]; d != nil {
		return uint64(d.Draws() - d.draws)
	}
	return 0
}

func (t *topics) recall(key deliveryKey) {
	t.mu.Lock()
	d := t.deliveries[key]
	t.mu.Unlock()
	if d != nil {
		d.End()
	}
}
