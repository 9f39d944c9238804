package durable

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
)

// Memory returns an empty store for tests, which lasts as long as the process. Give all members the same one.
func Memory() *Store {
	return &Store{tables: &memory{
		rows: make(map[string]row), receipts: make(map[string]map[string]receipt), work: make(map[string]map[workName]work),
	}}
}

// memory implements tables. Its maps are by grain.
type memory struct {
	mu            sync.Mutex
	purged, floor int64
	rows          map[string]row
	receipts      map[string]map[string]receipt
	work          map[string]map[workName]work
}

type workName struct{ sender, name string }

func (m *memory) rowOf(grain string) row {
	if r, exists := m.rows[grain]; exists {
		return r
	}
	return row{version: m.purged, newest: m.floor}
}

func (m *memory) allWork(match func(work) bool) (list []work) {
	for _, ofGrain := range m.work {
		list = appendMatches(list, ofGrain, match)
	}
	return sortedByDue(list)
}

func appendMatches(list []work, from map[workName]work, match func(work) bool) []work {
	for _, w := range from {
		if match(w) {
			list = append(list, w)
		}
	}
	return list
}

func sortedByDue(list []work) []work {
	slices.SortFunc(list, func(a, b work) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.name, b.name)) })
	return list
}

// messages returns those of one sender to one grain, in their order.
func (m *memory) messages(grain, sender string) []work {
	list := appendMatches(nil, m.work[grain], func(w work) bool { return w.sender == sender })
	slices.SortFunc(list, func(a, b work) int { return cmp.Compare(a.name, b.name) })
	return list
}

func (m *memory) undelivered(sender string) int {
	return len(m.allWork(func(w work) bool { return w.sender == sender }))
}

func (m *memory) put(w work) {
	if m.work[w.grain] == nil {
		m.work[w.grain] = make(map[workName]work)
	}
	m.work[w.grain][workName{w.sender, w.name}] = w
}

func (m *memory) remove(w work) {
	if delete(m.work[w.grain], workName{w.sender, w.name}); len(m.work[w.grain]) == 0 {
		delete(m.work, w.grain)
	}
}

func (m *memory) read(_ context.Context, queries []*query) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range queries {
		q.row, q.floor, q.receipts = m.rowOf(q.grain), m.floor, make(map[string]receipt)
		for _, id := range q.ids {
			if r, exists := m.receipts[q.grain][id]; exists {
				q.receipts[id] = r
			}
		}
		if q.workBy != 0 {
			m.readWork(q)
		}
		if q.wantsUndelivered {
			q.undelivered = m.undelivered(q.grain)
		}
	}
	return nil
}

func (m *memory) readWork(q *query) {
	due := sortedByDue(appendMatches(nil, m.work[q.grain], func(w work) bool { return w.due <= q.workBy }))
	q.work, q.moreWork = due[:min(len(due), maxWork)], len(due) >= maxWork
	previous, asked := make(map[workName]string), map[string]bool{"": true}
	for i, w := range q.work {
		if !asked[w.sender] {
			asked[w.sender] = true
			for list := m.messages(q.grain, w.sender); len(list) > 1; list = list[1:] {
				previous[workName{w.sender, list[1].name}] = list[0].name
			}
		}
		q.work[i].previous = previous[workName{w.sender, w.name}]
	}
}

func (m *memory) commit(_ context.Context, writes []*write) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range writes {
		if w.passed = m.rowOf(w.grain).version == w.row.version-1; w.passed {
			m.apply(w)
		}
	}
	return nil
}

func (m *memory) apply(w *write) {
	m.rows[w.grain] = w.row
	if w.deletedUntil != 0 {
		for _, reminder := range m.messages(w.grain, "") {
			m.remove(reminder)
		}
		for _, r := range m.receipts[w.grain] {
			r.expires = min(cmp.Or(r.expires, w.deletedUntil), w.deletedUntil)
			m.setReceipt(w.grain, r)
		}
	}
	for _, r := range w.receipts {
		m.setReceipt(w.grain, r)
	}
	for _, done := range w.done {
		m.remove(done)
	}
	for _, added := range w.added {
		for _, earlier := range m.work[added.grain] {
			if added.sender != "" && earlier.sender == added.sender {
				added.due = max(added.due, earlier.due)
			}
		}
		m.put(added)
	}
	for _, f := range w.failures {
		m.fail(w.grain, f)
	}
}

func (m *memory) setReceipt(grain string, r receipt) {
	if m.receipts[grain] == nil {
		m.receipts[grain] = make(map[string]receipt)
	}
	m.receipts[grain][r.id] = r
}

func (m *memory) fail(grain string, f failure) {
	if w, exists := m.work[grain][workName{f.sender, f.name}]; exists && f.text != "" {
		w.due, w.failure, w.since = f.due, f.text, f.since
		m.put(w)
	}
	if f.sender == "" {
		return
	}
	list := m.messages(grain, f.sender)
	for _, w := range list {
		if w.due < list[0].due {
			w.due, w.since = list[0].due, list[0].since
			m.put(w)
		}
	}
}

func (m *memory) due(_ context.Context, kinds []string, shard int, failing bool, now int64, limit int) (grains []string, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.allWork(func(w work) bool { return w.due <= now && (w.since != 0) == failing && shardOf(w.grain) == shard }) {
		if len(grains) < limit && slices.Contains(kinds, kindOf(w.grain)) && !slices.Contains(grains, w.grain) {
			grains = append(grains, w.grain)
		}
	}
	return grains, nil
}

func (m *memory) postpone(_ context.Context, grain string, now int64, f failure) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.work[grain] {
		if w.due <= now {
			w.due, w.failure, w.since = f.due, f.text, cmp.Or(w.since, f.since)
			m.put(w)
		}
	}
	return nil
}

func (m *memory) kinds(context.Context) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	kinds := make(map[string]bool)
	for grain := range m.work {
		kinds[kindOf(grain)] = true
	}
	return slices.Sorted(maps.Keys(kinds)), nil
}

func (m *memory) troubled(_ context.Context, kind string, overdue int64, limit int) ([]work, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list := m.allWork(func(w work) bool { return (w.failure != "" || w.due <= overdue) && kindOf(w.grain) == kind })
	return list[:min(len(list), limit)], nil
}

func (m *memory) drop(_ context.Context, w work) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, hasRow := m.rows[w.grain]
	if !hasRow {
		return false, errConflict
	}
	r.version++
	m.rows[w.grain] = r
	stored, exists := m.work[w.grain][workName{w.sender, w.name}]
	if exists = exists && stored.since == w.since && (w.since != 0 || stored.due == w.due); exists {
		m.remove(w)
	}
	return exists, nil
}

func (m *memory) keep(_ context.Context, owner string, r receipt) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setReceipt(owner, r)
	return nil
}

func (m *memory) sweep(_ context.Context, now int64, _ int) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for grain, receipts := range m.receipts {
		for id, r := range receipts {
			if r.expires != 0 && r.expires <= now {
				m.floor = max(m.floor, r.born)
				delete(receipts, id)
			}
		}
		if len(receipts) == 0 {
			delete(m.receipts, grain)
		}
	}
	for grain, r := range m.rows {
		if r.expires != 0 && r.expires <= now && m.undelivered(grain) == 0 {
			m.floor, m.purged = max(m.floor, r.newest), max(m.purged, r.version)+1
			delete(m.rows, grain)
		}
	}
	return false, nil
}
