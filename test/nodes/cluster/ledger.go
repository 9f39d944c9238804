package main

import (
	"strconv"
	"time"
)

// ledger has the store, and what the application has seen, by the grains' numbers. Owner: world.mu.
type ledger struct {
	stored    map[int]int // a counter's value is also its version
	confirmed map[int]map[int]bool
	unknown   map[int]int
	writing   map[int]int // in Awaits
	live      map[int]*counter
	// plannedSince is when a period began in which no call may fail or be slow. It is zero outside of one.
	plannedSince time.Time
	// keptStopped is when the kept grain has last stopped in such a period.
	keptStopped time.Time
}

func newLedger() ledger {
	return ledger{stored: make(map[int]int), confirmed: make(map[int]map[int]bool), unknown: make(map[int]int),
		writing: make(map[int]int), live: make(map[int]*counter)}
}

func (w *world) setPlanned(since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.plannedSince = since
	w.keptStopped = time.Time{}
}

func (w *world) isPlanned() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.plannedSince.IsZero()
}

// activate returns the grain's stored value.
func (w *world) activate(g *counter) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g.member.dead {
		return 0
	}
	if other := w.live[g.number]; other != nil && !other.member.dead {
		w.failLocked("overlap", "grain %d starts on node %d while it runs on node %d", g.number, g.member.Index, other.member.Index)
	}
	if w.writing[g.number] > 0 && !w.plannedSince.IsZero() {
		w.failLocked("cut Await", "grain %d starts on node %d while its last activation is still writing", g.number, g.member.Index)
	}
	if g.number == kept && !w.keptStopped.IsZero() {
		w.totals.longestGap = max(w.totals.longestGap, time.Since(w.keptStopped).Round(time.Millisecond))
		w.keptStopped = time.Time{}
	}
	w.live[g.number] = g
	w.totals.started++
	return w.stored[g.number]
}

func (w *world) deactivate(g *counter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.live[g.number] != g {
		return
	}
	delete(w.live, g.number)
	if g.number == kept && !w.plannedSince.IsZero() {
		w.keptStopped = time.Now()
	}
}

// save increments a counter, and reports whether the activation had its latest version.
func (w *world) save(g *counter) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if g.member.dead || w.stored[g.number] != g.value {
		return false
	}
	w.stored[g.number]++
	return true
}

func (w *world) beginWrite(g *counter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writing[g.number]++
}

// endWrite increments a counter without a check, and returns its new value.
func (w *world) endWrite(g *counter) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writing[g.number]--
	w.stored[g.number]++
	return w.stored[g.number]
}

// confirm records a reply. The caller holds mu.
func (w *world) confirm(number int, reply []byte) {
	value, _ := strconv.Atoi(string(reply))
	if w.confirmed[number][value] || value > w.stored[number] {
		w.failLocked("writes", "the increment of grain %d to %d is lost", number, value)
	}
	if w.confirmed[number] == nil {
		w.confirmed[number] = make(map[int]bool)
	}
	w.confirmed[number][value] = true
	w.totals.confirmed++
}

// checkSums requires that the store has each confirmed increment, and none that is known not to have run.
func (w *world) checkSums() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for number, stored := range w.stored {
		if confirmed := len(w.confirmed[number]); stored < confirmed || stored > confirmed+w.unknown[number] {
			w.failLocked("writes", "grain %d has %d, after %d confirmed and %d unknown increments",
				number, stored, confirmed, w.unknown[number])
		}
	}
}

// keptRuns reports whether the kept grain has an activation.
func (w *world) keptRuns() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.live[kept]
	return g != nil && !g.member.dead
}
