package loglimit

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"
)

const (
	// MaxWaiting is how many lines can wait behind those that a Queue is writing.
	MaxWaiting = 10_000

	// lastLines is how long Flush waits even if its context has ended. A writer that works needs far less.
	lastLines = 100 * time.Millisecond
	// stallLimit is how long Flush waits for one line if its context has no deadline.
	stallLimit = 5 * time.Second
)

// Queue writes lines in order, in a goroutine that runs only while it has some. So nobody who logs waits for the log's writer.
type Queue struct {
	direct *zap.Logger

	mu sync.Mutex
	// Owner of the rest: mu.
	waiting        []func()
	dropped        int // these follow the waiting lines
	running        bool
	added, written uint64        // a report of drops counts as a line
	advanced       chan struct{} // nil, or closed when written next grows
}

// NewQueue returns an empty queue. Where lines are missing, it writes their number to direct, which must bypass it.
func NewQueue(direct *zap.Logger) *Queue { return &Queue{direct: direct} }

// Add queues a function that writes one line. It never blocks.
func (q *Queue) Add(write func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == MaxWaiting {
		if q.dropped++; q.dropped == 1 {
			q.added++
		}
		return
	}
	q.waiting = append(q.waiting, write)
	q.added++
	if !q.running {
		q.running = true
		go q.run()
	}
}

func (q *Queue) run() {
	for lines := q.take(); len(lines) > 0; lines = q.take() {
		for i, write := range lines {
			lines[i] = nil
			write()
			q.advance()
		}
	}
}

// take returns the lines to write next. If there are none, its caller must end.
func (q *Queue) take() []func() {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines := q.waiting
	if dropped := q.dropped; dropped > 0 {
		lines = append(lines, func() {
			q.direct.Error("log lines dropped, because the log's writer was too slow", zap.Int("count", dropped))
		})
	}
	q.waiting, q.dropped, q.running = nil, 0, len(lines) > 0
	return lines
}

func (q *Queue) advance() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.written++
	if q.advanced != nil {
		close(q.advanced)
		q.advanced = nil
	}
}

// Flush waits until the lines that have been added are written, or ctx has ended. If ctx has no deadline, it also gives up on a writer
// that takes no line for 5 s. The lines that it leaves stay queued.
func (q *Queue) Flush(ctx context.Context) {
	q.mu.Lock()
	last := q.added
	q.mu.Unlock()
	_, limited := ctx.Deadline()
	began, ended := time.Now(), ctx.Done()
	var limit <-chan time.Time
	for advanced := q.await(last); advanced != nil; advanced = q.await(last) {
		if !limited && ended == ctx.Done() {
			limit = time.After(stallLimit)
		}
		select {
		case <-advanced:
		case <-ended:
			ended, limit = nil, time.After(lastLines-time.Since(began))
		case <-limit:
			return
		}
	}
}

// await returns nil if that many lines are written, and otherwise a channel that is closed after the next.
func (q *Queue) await(count uint64) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.written >= count {
		return nil
	}
	if q.advanced == nil {
		q.advanced = make(chan struct{})
	}
	return q.advanced
}
