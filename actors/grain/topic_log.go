package grain

import (
	"sync/atomic"
	"time"
)

const (
	// A log is full at maxLog bytes. Each entry counts as entryOverhead more than its contents.
	maxLog        = 4 << 20
	entryOverhead = 128
	// stallLimit is how long a reader may hold up a full log without a sign of life.
	stallLimit = 5 * time.Second
	// A subscriber is offered at most maxBatch entries at a time.
	maxBatch = 256
	// A log with entries checks its readers every busyTick, and an empty one every idleTick.
	busyTick = 250 * time.Millisecond
	idleTick = 5 * time.Second
)

// logMemory counts what a node's logs of one sort hold. It is safe for concurrent use.
type logMemory struct {
	used atomic.Int64
	// Beyond share, each log with an entry is full. Beyond twice that, all are.
	share int64
	hold  func(bytes int64)
}

func (m *logMemory) add(bytes int64) {
	m.used.Add(bytes)
	m.hold(bytes)
}

func (m *logMemory) exhausted() bool { return m.used.Load() >= 2*m.share }

// topicLog keeps numbered entries until each reader has confirmed them or been skipped. Owner: the mutex of its topic or feed.
type topicLog[V any] struct {
	memory  *logMemory
	first   uint64 // the number of entries[0]
	entries []logEntry[V]
	size    int64
	holders int // the cursors that hold entries

	timer *time.Timer // it calls its owner's tick
	busy  bool        // the timer is set to busyTick
}

type logEntry[V any] struct {
	value   V
	size    int64
	added   time.Time
	pending int // the readers that have yet to confirm it
}

// cursor is a reader's place. The log keeps the entries from there on, unless the reader has been skipped.
type cursor struct {
	at    uint64
	seen  time.Time
	holds bool
}

func (l *topicLog[V]) end() uint64 { return l.first + uint64(len(l.entries)) }

// confirm records that a reader is alive, and through with the entries before to. A new or skipped one holds the others from now on.
func (l *topicLog[V]) confirm(c *cursor, to uint64) {
	from := c.at
	c.at, c.seen = max(from, min(to, l.end())), time.Now()
	if c.holds {
		l.count(from, c.at, -1)
		return
	}
	c.holds = true
	l.holders++
	l.count(c.at, l.end(), 1)
}

// skip stops keeping entries for a reader.
func (l *topicLog[V]) skip(c *cursor) {
	if c.holds {
		c.holds = false
		l.holders--
		l.count(c.at, l.end(), -1)
	}
}

// count changes how many readers some entries have, and drops those that have none.
func (l *topicLog[V]) count(from, to uint64, change int) {
	for n := max(from, l.first); n < to; n++ {
		l.entries[n-l.first].pending += change
	}
	var freed int64
	for len(l.entries) > 0 && l.entries[0].pending == 0 {
		freed += l.entries[0].size
		l.entries[0] = logEntry[V]{}
		l.entries, l.first = l.entries[1:], l.first+1
	}
	if freed > 0 {
		l.size -= freed
		l.memory.add(-freed)
	}
}

// add appends an entry, even if the log is full.
func (l *topicLog[V]) add(value V, size int) {
	if l.holders == 0 {
		l.first++
		return
	}
	e := logEntry[V]{value, int64(size + entryOverhead), time.Now(), l.holders}
	l.entries, l.size = append(l.entries, e), l.size+e.size
	l.memory.add(e.size)
	l.hurry()
}

// read returns a reader's next entries: one, or as many as fit both limits. If from is beyond the reader's place, it has been skipped.
func (l *topicLog[V]) read(c *cursor, most int, bytes int64) (from uint64, values []V) {
	from = max(c.at, l.first)
	rest := l.entries[from-l.first:]
	count := 0
	for ; count < min(most, len(rest)) && (count == 0 || rest[count].size <= bytes); count++ {
		bytes -= rest[count].size
	}
	values = make([]V, count)
	for i := range values {
		values[i] = rest[i].value
	}
	return from, values
}

// credit returns how many bytes the log can take before it is full.
func (l *topicLog[V]) credit() int64 {
	credit := min(maxLog-l.size, l.memory.share-l.memory.used.Load())
	if l.size == 0 && !l.memory.exhausted() {
		return max(credit, 1)
	}
	return max(credit, 0)
}

// stalls reports whether the log is full, and has waited stallLimit for a reader that was last seen at that time.
func (l *topicLog[V]) stalls(c *cursor, seen time.Time) bool {
	return c.holds && c.at <= l.first && l.size > 0 && l.credit() == 0 &&
		min(time.Since(seen), time.Since(l.entries[0].added)) >= stallLimit
}

// hurry brings the next tick forward to busyTick.
func (l *topicLog[V]) hurry() {
	if !l.busy {
		l.schedule(true)
	}
}

// schedule sets the next tick.
func (l *topicLog[V]) schedule(busy bool) {
	if l.busy = busy; busy {
		l.timer.Reset(busyTick)
		return
	}
	l.entries = nil // an idle log keeps no array
	l.timer.Reset(idleTick)
}
