package grain

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/internal/clusterpb"
	"railyard/actors/internal/codec"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// This file reads a topic once for all actors and iterators of a node. A feed only ever asks, so it needs nothing special when the topic
// moves or the network fails: it subscribes again, and goes on from its place.

var errClosed = cause.New("the node is shutting down", rma.ErrShutdown)

// feed is safe for concurrent use.
type feed struct {
	all      *topics
	name, id string
	// open ends with the last user. ready is closed by settle, and done when the topic has been told.
	open        context.Context
	close       context.CancelFunc
	ready, done chan struct{}

	// Owner of these four: topics.mu.
	users    int // the subscribers, and those that are about to be
	link     *link
	due      bool
	detached chan struct{}

	mu sync.Mutex
	// Owner of the rest: mu.
	err         error // why the feed has no topic at the moment
	log         topicLog[*publication]
	subscribers map[any]*subscriber // by actor id, or by iterator
	// at is the number of the next entry in the topic's log with that epoch, and end the highest that the topic has reported.
	epoch, at, end uint64
	forecast       codec.Forecast
	starved        bool      // the topic has no credit
	dropped        bool      // the topic has taken its leave
	emptied        time.Time // when an activation has ended of which the feed has got everything
	// Once the node leaves, the feed is closing. It has a goal from the topic's next report: it reads up to end, and no further.
	closing, hasGoal bool
}

// acquire returns a topic's feed, and the place from which a new subscriber gets its entries. Without an error, release must follow.
func (t *topics) acquire(ctx context.Context, name string) (f *feed, place *topicReply, err error) {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return nil, nil, errClosed
	}
	f, old := t.feeds[name]
	if !old {
		f = &feed{all: t, name: name, id: t.node.Address() + "/" + rand.Text(), ready: make(chan struct{}), done: make(chan struct{}),
			subscribers: make(map[any]*subscriber)}
		f.open, f.close = context.WithCancel(t.life)
		f.mu.Lock()
		f.log = topicLog[*publication]{memory: &t.feedMemory, timer: time.AfterFunc(idleTick, f.tick)}
		f.mu.Unlock()
		t.feeds[name] = f
		go f.run()
	}
	f.users++
	t.mu.Unlock()
	ctx, cancel := withLimit(ctx)
	defer cancel()
	select {
	case <-f.ready:
	case <-ctx.Done():
	}
	f.mu.Lock()
	switch {
	case f.epoch != 0:
	case f.err != nil:
		err = cause.Of(f.err, ctx.Err())
	default:
		err = grainError(name, cluster.TopicActorKind, cause.Ended(ctx.Err(), nil))
	}
	f.mu.Unlock()
	if err == nil && old { // the feed may be behind, and the subscriber must not get what was published before
		place, _, err = t.call(ctx, name, &topicCall{Verb: clusterpb.TopicCall_LOCATE}, nil)
	}
	if err != nil {
		f.release()
	}
	return f, place, err
}

func (f *feed) release() {
	f.all.mu.Lock()
	defer f.all.mu.Unlock()
	if f.users--; f.users == 0 {
		f.forget()
	}
}

// forget ends the feed. The caller holds topics.mu.
func (f *feed) forget() {
	if f.all.feeds[f.name] == f {
		delete(f.all.feeds, f.name)
	}
	if f.close(); f.link != nil {
		f.link.add(f)
	}
}

func (f *feed) run() {
	defer close(f.done)
	defer f.settle()
	for pause := firstPause; f.open.Err() == nil; pause = min(2*pause, lastPause) {
		began := time.Now()
		err := f.follow()
		f.mu.Lock()
		f.err = err
		hopeless := f.epoch == 0 && err != nil && !mayRetry(err) && !errors.Is(err, context.DeadlineExceeded)
		f.mu.Unlock()
		if hopeless {
			f.all.mu.Lock()
			f.forget()
			f.all.mu.Unlock()
			return
		}
		if time.Since(began) > lastPause {
			pause = firstPause
		}
		sleep(f.open, pause)
	}
	f.mu.Lock()
	if f.epoch == 0 && f.err == nil {
		f.err = errClosed
	}
	done := f.dropped || isOldEpoch(f.epoch)
	f.mu.Unlock()
	if !done { // otherwise the topic drops the feed after absenceLimit
		ctx, cancel := context.WithTimeout(f.all.life, findLimit)
		defer cancel()
		_, _, _ = f.all.call(ctx, f.name, readerKey{feed: f.id}.change(false), nil)
	}
}

// settle lets the first subscribers go on. Only run calls it.
func (f *feed) settle() {
	select {
	case <-f.ready:
	default:
		close(f.ready)
	}
}

// follow subscribes, and returns when that activation of the topic gives the feed nothing more.
func (f *feed) follow() error {
	m := readerKey{feed: f.id}.change(true)
	f.mu.Lock()
	m.Epoch = f.epoch
	f.mu.Unlock()
	ctx, cancel := context.WithTimeout(f.open, 2*findLimit)
	defer cancel()
	reply, pid, err := f.all.call(ctx, f.name, m, nil)
	switch {
	case err != nil:
		return err
	case reply == nil:
		return f.followOldRelease(pid)
	}
	f.mu.Lock()
	f.moveTo(reply.GetEpoch(), reply.GetFirst())
	f.err, f.dropped, f.emptied = nil, false, time.Time{}
	f.offer()
	f.unlock()
	f.settle()
	<-f.all.attach(f, pid.GetAddress())
	return nil
}

// moveTo goes on at a place in a topic's log. If that is not where the feed is, its subscribers find a gap there.
func (f *feed) moveTo(epoch, at uint64) {
	if epoch == f.epoch && at <= f.at {
		return
	}
	mark := &publication{epoch: epoch, number: at, follows: f.bridge(epoch, at)}
	if epoch != f.epoch {
		f.end = at
	}
	f.epoch, f.at = epoch, at
	f.log.add(mark, 0)
}

// request returns the feed's part of a poll.
func (f *feed) request() *topicPart {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := &topicPart{Topic: f.name, Feed: f.id, Epoch: f.epoch, First: f.at, Report: f.closing && !f.hasGoal, Leave: f.open.Err() != nil}
	if f.hasGoal && f.at >= f.end {
		return p
	}
	p.Credit = f.log.credit()
	if f.starved = p.GetCredit() == 0; f.starved {
		f.log.hurry()
	}
	return p
}

// receive takes the feed's part of a reply. The topic keeps the entries for which the log has no space.
func (f *feed) receive(p *topicPart) {
	f.mu.Lock()
	defer f.unlock()
	if p.GetMoved() {
		if f.dropped = p.GetLeave(); p.GetEpoch() == f.epoch && p.GetEnd() == f.at {
			f.emptied = time.Now()
		}
		return
	}
	if f.moveTo(p.GetEpoch(), p.GetFirst()); !f.hasGoal {
		f.end, f.hasGoal = p.GetEnd(), p.GetReport()
	}
	for i, e := range p.GetEntries() {
		if f.log.credit() == 0 {
			break
		}
		if p.GetFirst()+uint64(i) == f.at {
			f.mu.Unlock() // a serializer is the application's code
			decoded := f.all.decode(e)
			f.mu.Lock()
			f.add(decoded, len(e))
		}
	}
	f.offer()
}

func (f *feed) add(p *publication, encoded int) {
	p.epoch, p.number = f.epoch, f.at
	f.at++
	if p.err == nil {
		encoded = max(encoded, int(f.forecast.HeapOfAny(p.message, encoded)))
	}
	f.log.add(p, encoded)
}

// offer has each subscriber that is idle get its next messages.
func (f *feed) offer() {
	for _, s := range f.subscribers {
		f.serve(s)
	}
}

// unlock releases mu, and gives the topic credit if it has waited for that.
func (f *feed) unlock() {
	due := f.starved && f.log.credit() > 0
	f.starved = f.starved && !due
	if f.mu.Unlock(); due {
		f.all.markDue(f)
	}
}

// tick follows the subscribers' progress, skips those that are stuck, and drops those that have stopped.
func (f *feed) tick() {
	f.mu.Lock()
	defer f.unlock()
	for _, s := range f.subscribers {
		if s.process != nil && !f.all.alive(s.id, s.process) {
			f.drop(s)
			continue
		}
		if f.check(s); f.log.stalls(&s.cursor, s.seen) {
			f.all.warnOfStall(f.name, s.id)
			f.log.skip(&s.cursor)
		}
	}
	if f.open.Err() == nil {
		f.log.schedule(f.log.size > 0 || f.starved)
	}
}

func (f *feed) report() (subscribers int, lag uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.subscribers {
		lag = max(lag, f.lag(s))
	}
	return len(f.subscribers), lag
}

// lag returns how many publications and gaps are known to have yet to reach a subscriber.
func (f *feed) lag(s *subscriber) uint64 {
	at, number, gaps := s.at, s.number, uint64(0)
	if s.handout != nil {
		if taken := uint64(s.handout.Taken()); s.count == 0 {
			gaps = 1 - taken
		} else {
			at, number = s.from+taken, number+taken
		}
	}
	end := max(f.at, f.end)
	if s.epoch != f.epoch {
		return f.log.end() - at + end - f.at + gaps
	}
	return end - min(number, end) + gaps
}
