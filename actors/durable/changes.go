package durable

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// changes is what the turns of a batch want to commit, beside the row.
type changes struct {
	dirty bool
	size  int

	receipts map[string]receipt // by ID
	// reminders has those that have been set, and without data, those that have run or been canceled. It is by name.
	reminders     map[string]work
	letters, done []work
	failures      []failure
	deletedUntil  int64
}

func (c *changes) count(data []byte) {
	c.dirty = true
	c.size += rowSize + len(data)
}

// replaces reports whether a turn has changed or removed a stored reminder.
func (c *changes) replaces(name string) bool {
	_, changed := c.reminders[name]
	return changed || c.deletedUntil != 0
}

func (c *changes) setReminder(w work) {
	if c.reminders == nil {
		c.reminders = make(map[string]work)
	}
	c.count(w.data)
	c.reminders[w.name] = w
	c.failures = slices.DeleteFunc(c.failures, func(f failure) bool { return f.sender == "" && f.name == w.name })
}

func (c *changes) addDone(w work) {
	if w.data = nil; w.sender == "" {
		c.setReminder(w)
		return
	}
	c.count(nil)
	c.done = append(c.done, w)
}

func (c *changes) addFailure(f failure) {
	c.count([]byte(f.text))
	c.failures = append(c.failures, f)
}

// keepUntil returns when a receipt of that birth expires. One from a clock that is ahead waits for its time, so it cannot raise the floor
// beyond the present.
func (h *host) keepUntil(born int64) int64 {
	return max(millis(time.Now()), born/1000) + h.Keep.Milliseconds()
}

func (b *batch) addReceipt(r *request, k kept) {
	expires := b.keepUntil(r.Born)
	if r.Keyed {
		b.now.Keys = true
		if retention := b.kind.retention; retention > 0 {
			k.Until = max(millis(time.Now()), r.Born/1000) + retention.Milliseconds()
			expires = max(expires, k.Until)
		} else {
			expires, b.now.Pinned = 0, true
		}
	}
	if b.receipts == nil {
		b.receipts = make(map[string]receipt)
	}
	data := encodeOwn(&k)
	b.count(data)
	b.receipts[r.ID] = receipt{id: r.ID, born: r.Born, expires: expires, data: data}
	b.now.newest = max(b.now.newest, r.Born)
}

// apply adds the effects of a turn, unless it has failed.
func (b *batch) apply(r result) {
	if r.err != nil || r.view {
		return
	}
	b.now.State = r.state
	for _, w := range r.reminders {
		w.grain = b.name
		b.setReminder(w)
	}
	now := time.Now()
	for _, w := range r.letters {
		b.now.Sent = max(b.now.Sent+1, now.UnixMicro()) // so the oldest come first among all senders' too
		w.sender, w.name, w.due = b.name, fmt.Sprintf("%016x", b.now.Sent), millis(now)
		b.count(w.data)
		b.letters = append(b.letters, w)
		b.now.Undelivered++
	}
	if r.deleted {
		b.delete()
	}
}

func (b *batch) delete() {
	b.now.Pinned, b.deletedUntil = false, b.keepUntil(b.now.newest)
	clear(b.reminders)
	b.failures = slices.DeleteFunc(b.failures, func(f failure) bool { return f.sender == "" })
	for id, r := range b.receipts {
		if r.expires == 0 || r.expires > b.deletedUntil {
			r.expires = b.deletedUntil
			b.receipts[id] = r
		}
	}
}

// write returns the batch's part of a commit, and advances its version.
func (b *batch) write() *write {
	b.now.version++
	w := &write{
		grain: b.name, row: row{version: b.now.version, newest: b.now.newest, data: encodeOwn(&b.now.record)}, deletedUntil: b.deletedUntil,
		receipts: slices.Collect(maps.Values(b.receipts)), done: b.done, added: b.letters, failures: b.failures,
	}
	for _, reminder := range b.reminders {
		if reminder.data == nil {
			w.done = append(w.done, reminder)
		} else {
			w.added = append(w.added, reminder)
		}
	}
	if len(b.now.State) == 0 && !b.now.Pinned { // it has nothing that outlasts its receipts
		w.row.expires = b.keepUntil(b.now.newest) + b.kind.retention.Milliseconds()
	}
	w.size = b.size + len(w.row.data)
	return w
}
