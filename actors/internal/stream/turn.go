package stream

import (
	"os"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A burst is what the streams of an endpoint have recently sent as large frames in burstTime, up to maxBurst. So slow rails have none.
	burstTime = time.Millisecond
	maxBurst  = 1 << 20
	// rateInterval is the shortest time over which that is measured.
	rateInterval = 50 * time.Millisecond
)

// turn lets one stream at a time pass a large data frame to an endpoint. The endpoint pauses such a sender briefly when its rails are
// behind. If all streams paused at once, together they would still outrun the rails, and each would queue a whole window in memory.
//
// After its turn a stream may send a burst of further frames, until it is paused. That spares both ends a switch of goroutines, and cache
// misses, for each frame. Turns follow start-time fair queuing, so that an occasional writer does not wait for a burst of every busy one.
//
// Invariant: the holder waits for nothing but that pause, so a stream without credit delays no other.
type turn struct {
	sent atomic.Int64 // bytes since measuredAt

	// Owner: the holder.
	measuredAt time.Time
	burst      int

	mu sync.Mutex
	// Owner of the rest: mu.
	held    bool
	clock   uint64   // virtual time: the tag of the latest holder
	waiting []*place // sorted by tag
}

// place is a stream's standing in the order of turns.
//
// Owner: stream.writing, or turn.mu while the stream waits.
type place struct {
	tag     uint64 // in virtual time, which each byte that the stream sends advances by one
	burst   int    // bytes that it may send without another turn
	granted chan struct{}
}

// request takes the turn and returns true, or queues p until its granted receives.
func (t *turn) request(p *place) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.tag = max(p.tag, t.clock)
	if !t.held {
		t.held = true
		t.clock = p.tag
		return true
	}
	if p.granted == nil {
		p.granted = make(chan struct{}, 1)
	}
	i := sort.Search(len(t.waiting), func(i int) bool { return t.waiting[i].tag > p.tag })
	t.waiting = slices.Insert(t.waiting, i, p)
	return false
}

// withdraw undoes a request that has queued p.
func (t *turn) withdraw(p *place) {
	t.mu.Lock()
	i := slices.Index(t.waiting, p)
	if i >= 0 {
		t.waiting = slices.Delete(t.waiting, i, i+1)
	}
	t.mu.Unlock()
	if i < 0 {
		<-p.granted
		t.release()
	}
}

func (t *turn) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiting) == 0 {
		t.held = false
		return
	}
	next := t.waiting[0]
	t.waiting[0] = nil
	t.waiting = t.waiting[1:]
	t.clock = next.tag
	next.granted <- struct{}{}
}

// nextBurst returns the holder's burst, which includes the frame of its turn.
func (t *turn) nextBurst() int {
	if elapsed := time.Since(t.measuredAt); elapsed >= rateInterval {
		t.burst = int(min(t.sent.Swap(0)/int64(elapsed/burstTime), maxBurst))
		t.measuredAt = time.Now()
	}
	return t.burst
}

// charge counts a large frame of n bytes.
func (t *turn) charge(p *place, n int) {
	t.sent.Add(int64(n))
	p.tag += uint64(n)
	p.burst -= n
}

// startBurst is called by the holder of the turn. A burst leaves credit over, or the reader would enlarge windows that limit nothing, and
// have no memory left for rings.
func (s *stream) startBurst() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.place.burst = int(min(uint64(s.turn.nextBurst()), s.out.credit()/2))
}

// takeTurn waits for credit, and then for the turn. Called with writing held, so the credit is still there when it returns.
func (s *stream) takeTurn() error {
	for {
		s.mu.Lock()
		_, err := s.awaitCredit()
		stopped := s.stopped.wait() // not changed: a writer that wakes loses its place in the queue
		s.mu.Unlock()
		if err != nil || s.turn.request(&s.place) {
			return err
		}
		select {
		case <-s.place.granted:
			return nil
		case <-stopped:
			s.turn.withdraw(&s.place)
		case <-s.writeBy.wait():
			s.turn.withdraw(&s.place)
			return os.ErrDeadlineExceeded
		}
	}
}
