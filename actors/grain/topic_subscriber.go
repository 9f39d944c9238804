package grain

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// This file gives a feed's entries to actors and iterators, one local.Handout at a time. A gap is no entry: each subscriber knows which
// number it needs next, and gets a gap if its next entry has another. So none can miss one.

// subscriber is an actor or an iterator. Owner of the fields that change: its feed's mu.
type subscriber struct {
	cursor
	key     any
	id      string
	process actor.Process // nil for an iterator; a name can be reused
	// offers takes an iterator's handouts, and is closed at its end.
	offers chan *local.Handout
	check  func(*publication) error // it may be nil

	epoch, number uint64 // of the first entry that it has not finished, or of the handout's first
	// handout has count entries from that place in the feed's log, or else one gap. taken is how many it had given out at the last tick.
	handout      *local.Handout
	from         uint64
	count, taken int
	draws        uint32 // the handout's Draws at the last tick
}

// setLocal begins or ends the subscription of an actor of this node. If a peer asks, each publication counts as a message from that.
func (t *topics) setLocal(ctx context.Context, name, id string, on bool, peer string) error {
	guarded := t.env.Guarded && peer != noPeer
	if guarded {
		if err := t.env.Authorize(peer, id, subscribeType); err != nil {
			return err
		}
	}
	if !on {
		t.mu.Lock()
		f := t.feeds[name]
		t.mu.Unlock()
		if f != nil {
			f.mu.Lock()
			defer f.unlock()
			f.drop(f.subscribers[id])
		}
		return nil
	}
	process, found := t.cluster.ActorSystem.ProcessRegistry.GetLocal(id)
	if !found {
		return fmt.Errorf("subscribing %q: %w", id, actor.ErrDeadLetter)
	}
	s := &subscriber{key: id, id: id, process: process}
	if guarded {
		s.check = func(p *publication) error { return t.env.Authorize(peer, id, p.typeName) }
	}
	_, err := t.subscribe(ctx, name, s)
	return err
}

// Follow implements nodeapi.Topics.
func (t *topics) Follow(ctx context.Context, name string, check func(any) error) (iter.Seq[any], error) {
	s := &subscriber{id: "an iterator", offers: make(chan *local.Handout, 1), check: func(p *publication) error { return check(p.message) }}
	s.key = s
	f, err := t.subscribe(ctx, name, s)
	if err != nil {
		return nil, err
	}
	end := func() {
		f.mu.Lock()
		defer f.unlock()
		f.drop(s)
	}
	withCaller, withFeed := context.AfterFunc(ctx, end), context.AfterFunc(f.open, end)
	return func(yield func(any) bool) {
		defer withCaller()
		defer withFeed()
		defer end()
		for h := range s.offers {
			for message, ok := h.Take(); ok; message, ok = h.Take() {
				if !yield(message) || ctx.Err() != nil {
					return
				}
				h.Finish()
			}
		}
	}, nil
}

func (t *topics) subscribe(ctx context.Context, name string, s *subscriber) (*feed, error) {
	f, place, err := t.acquire(ctx, name)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.unlock()
	before := f.subscribers[s.key]
	switch {
	case f.closing || f.open.Err() != nil:
		f.release()
		return nil, errClosed
	case before != nil && before.process == s.process:
		f.release()
		return f, nil
	}
	f.drop(before)
	f.subscribers[s.key] = s
	if s.epoch, s.number = f.epoch, f.at; place.GetEpoch() == f.epoch {
		s.number = max(f.at, place.GetEnd())
	}
	f.log.confirm(&s.cursor, f.log.end())
	return f, nil
}

// drop ends a subscription, unless it has ended. s may be nil.
func (f *feed) drop(s *subscriber) {
	if s == nil || f.subscribers[s.key] != s {
		return
	}
	delete(f.subscribers, s.key)
	if s.handout != nil {
		s.handout.Recall()
		s.handout = nil
	}
	if s.offers != nil {
		close(s.offers)
	}
	f.log.skip(&s.cursor)
	f.release()
}

// serve offers a subscriber its next messages, unless it has some.
func (f *feed) serve(s *subscriber) {
	for s.handout == nil {
		from, entries := f.log.read(&s.cursor, maxBatch, f.all.piece/4)
		next := &publication{epoch: f.epoch, number: f.at}
		if len(entries) > 0 {
			next = entries[0]
		}
		count := 0
		for count < len(entries) && !entries[count].isMark() {
			count++
		}
		if before := next.follows; before != nil && s.epoch == before.epoch && s.number >= before.number {
			s.epoch, s.number = next.epoch, next.number
		}
		switch {
		case next.epoch != s.epoch || next.number > s.number:
			missed := int64(unknownGap)
			if next.epoch == s.epoch {
				missed = int64(next.number - s.number)
			}
			s.epoch, s.number = next.epoch, next.number
			f.log.confirm(&s.cursor, from)
			f.hand(s, from, 0, func(int) any { return f.all.missed(f.name, missed) })
		case len(entries) == 0:
			return
		case count == 0:
			f.log.confirm(&s.cursor, from+1)
		case next.number < s.number: // they precede the subscription
			f.log.confirm(&s.cursor, from+min(uint64(count), s.number-next.number))
		default:
			f.hand(s, from, count, func(i int) any { return f.all.open(f.name, entries[i], s.check) })
		}
	}
}

func (p *publication) isMark() bool { return p.message == nil && p.err == nil }

func (f *feed) hand(s *subscriber, from uint64, count int, at func(int) any) {
	var h *local.Handout
	h = local.NewHandout(max(count, 1), at, func() {
		f.mu.Lock()
		defer f.unlock()
		if s.handout != h {
			return
		}
		taken := h.Taken()
		if taken < max(count, 1) { // it has begun to stop
			f.drop(s)
			return
		}
		s.handout, s.number = nil, s.number+uint64(count)
		f.log.confirm(&s.cursor, from+uint64(count))
		f.serve(s)
	})
	s.handout, s.from, s.count, s.taken = h, from, count, 0
	if s.offers != nil {
		s.offers <- h // it has taken the last one
	} else {
		f.all.offer(h, s.id, s.process, nil)
	}
}

// check confirms what a subscriber has finished of its handout.
func (f *feed) check(s *subscriber) {
	if s.handout == nil {
		return
	}
	if draws := s.handout.Draws(); draws != s.draws { // its mailbox may have other topics' publications in front
		s.draws, s.seen = draws, time.Now()
	}
	if taken := s.handout.Taken(); taken > s.taken {
		s.taken = taken
		f.log.confirm(&s.cursor, s.from+uint64(taken-1))
	} else {
		s.handout.Remind()
	}
}

// alive reports whether a process still has its name, and is not stopping.
func (t *topics) alive(id string, process actor.Process) bool {
	now, _ := t.cluster.ActorSystem.ProcessRegistry.GetLocal(id)
	a, isActor := process.(*actor.ActorProcess)
	return now == process && (!isActor || !protoactor.Stopping(a))
}

// offer gives an actor a handout. A router, or an actor whose mailbox hides it, gets plain messages, each after the last has been handled.
// If it stops with one, that sets unsure, unless unsure is nil.
func (t *topics) offer(h *local.Handout, id string, process actor.Process, unsure *atomic.Bool) {
	if h.Offer(process) {
		return
	}
	go func() {
		defer h.End()
		for t.alive(id, process) {
			message, ok := h.Take()
			if !ok {
				return
			}
			if unsure != nil {
				unsure.Store(true)
			}
			if !t.post(id, process, message) {
				return
			}
			if unsure != nil {
				unsure.Store(false)
			}
		}
	}()
}

// post reports whether a process has handled a message.
func (t *topics) post(id string, process actor.Process, message any) bool {
	system, request := t.cluster.ActorSystem, batch{message}
	if _, isActor := process.(*actor.ActorProcess); isActor { // a custom mailbox need not know batches
		if local.SendTo(t.life, true, system, system.NewLocalPID(id), process, message) != nil {
			return false
		}
		request = nil
	}
	for ; t.alive(id, process); request = nil {
		ctx, cancel := context.WithTimeout(t.life, time.Minute)
		_, err := t.node.Ask(nodeapi.Attempt(undisclosed{ctx}, 0), system.NewLocalPID(id), request)
		cancel()
		if err == nil || t.life.Err() != nil {
			return err == nil
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return t.alive(id, process)
		}
	}
	return false
}

// batch puts its messages in a mailbox, and is answered when they have been handled.
type batch []any

// GetMessages implements actor.MessageBatch.
func (b batch) GetMessages() []any { return b }

// GetAutoResponse implements actor.AutoRespond.
func (batch) GetAutoResponse(actor.Context) any { return struct{}{} }
