package records

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	maxEntries = 64
	listed     = 10
	// An entry is ongoing for a minute after its latest event, and is kept for ten.
	ongoing = time.Minute
	kept    = 10 * time.Minute
)

// entry counts the events of one kind.
type entry struct {
	count, serial uint64
	logged        uint64 // the count in its latest line
	last          time.Time
	text          string
	traced        bool // a stack has been logged
}

// compare orders the entries that matter most first: ongoing ones, then by count, and then the newest.
func (e *entry) compare(o *entry, now time.Time) int {
	over := func(e *entry) time.Duration { return min(now.Sub(e.last)/ongoing, 1) }
	return cmp.Or(cmp.Compare(over(e), over(o)), cmp.Compare(o.count, e.count), cmp.Compare(o.serial, e.serial))
}

// tally counts events by kind. A new kind replaces the least important of a full tally, so many rare ones do not hide a frequent one.
type tally[K comparable] map[K]*entry

// add counts an event. The caller logs the first of its kind. Each event has a higher serial than the one before.
func (t tally[K]) add(key K, serial uint64, now time.Time) (e *entry) {
	if e = t[key]; e == nil || now.Sub(e.last) >= kept {
		if e == nil && len(t) >= maxEntries {
			t.evict(now)
		}
		e = &entry{serial: serial, logged: 1}
		t[key] = e
	}
	e.count, e.last = e.count+1, now
	return e
}

// row is a copy of an entry.
type row[K comparable] struct {
	key K
	entry
}

// takeUnlogged returns the entries that have grown since their latest line, the most important first.
func (t tally[K]) takeUnlogged(now time.Time) (rows []row[K]) {
	for key, e := range t {
		if e.count > e.logged {
			e.logged = e.count
			rows = append(rows, row[K]{key, *e})
		}
	}
	slices.SortFunc(rows, func(a, b row[K]) int { return a.compare(&b.entry, now) })
	return rows
}

func (t tally[K]) evict(now time.Time) {
	var key K
	var least *entry
	for k, e := range t {
		if least == nil || e.compare(least, now) > 0 {
			key, least = k, e
		}
	}
	delete(t, key)
}

// worst returns the keys of the first few entries.
func (t tally[K]) worst(now time.Time) []K {
	maps.DeleteFunc(t, func(_ K, e *entry) bool { return now.Sub(e.last) >= kept })
	keys := slices.SortedFunc(maps.Keys(t), func(a, b K) int { return t[a].compare(t[b], now) })
	return keys[:min(len(keys), listed)]
}
