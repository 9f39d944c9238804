package main

import (
	"time"

	"railyard/actors/grain"
)

func keep(m *member) { grain.Keep(m.life, m.Node.Node, m.cluster, keyOf(kept), kind) }

// requireKeptGrain requires that the kept grain runs by the deadline.
func (w *world) requireKeptGrain(deadline time.Time) {
	for ; !w.keptRuns(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.fail("kept grain", "it does not run")
		}
	}
}
