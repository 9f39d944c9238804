package incidents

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
	last, logged  time.Time
	text          string
}

// compare orders the entries that matter most first: ongoing ones, then by count, and then the newest.
func (e *entry) compare(o *entry, now time.Time) int {
	over := func(e *entry) time.Duration { return min(now.Sub(e.last)/ongoing, 1) }
	return cmp.Or(cmp.Compare(over(e), over(o)), cmp.Compare(o.count, e.count), cmp.Compare(o.serial, e.serial))
}

// tally counts events by kind. A new kind replaces the least important of a full tally, so many rare ones do not hide a frequent one.
type tally[K comparable] map[K]*entry

// add counts an event, and reports whether it is time to log its kind. Each event has a higher serial than the one before.
func (t tally[K]) add(key K, serial uint64, now time.Time) (e *entry, due bool) {
	if e = t[key]; e == nil || now.Sub(e.last) >= kept {
		if e == nil && len(t) >= maxEntries {
			t.evict(now)
		}
		e = &entry{serial: serial}
		t[key] = e
	}
	e.count, e.last = e.count+1, now
	if due = e.count == 1 || now.Sub(e.logged) >= ongoing; due {
		e.logged = now
	}
	return e, due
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
