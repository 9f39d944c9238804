package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	episodes = 3
	// repairLimit is the time after a repair in which the members must agree, and all grains answer.
	repairLimit = 30 * time.Second
	// takeoverLimit is the same for a majority, after the others have become unreachable.
	takeoverLimit = 20 * time.Second
)

// run plays one history. Each episode starts from a healthy cluster, and ends with a repair.
func (w *world) run(t *testing.T) {
	w.size = 3 + w.rand.IntN(5)
	w.build(t)
	w.log("up to %d members, quorum %d", w.size, w.quorum())
	for _, i := range w.pick(w.nodes(false), w.quorum()+w.rand.IntN(w.size-w.quorum()+1)) {
		w.start(i)
	}
	w.start(w.size)
	w.repair()
	for range episodes {
		switch choice := w.rand.IntN(5); {
		case choice == 0:
			w.mild()
		case choice == 1 && w.registry == nil:
			w.outage()
		default:
			w.mixed()
		}
		w.repair()
	}
	w.end()
	w.checkSums()
}

func (w *world) repair() {
	w.heal()
	for len(w.nodes(true)) < w.quorum() {
		w.start(w.pick(w.nodes(false), 1)[0])
	}
	began := time.Now()
	members := w.nodes(true)
	if w.registry == nil {
		w.awaitAgreement(repairLimit, members, w.size)
	} else {
		w.awaitAgreement(repairLimit, members) // the client is meant to lag
	}
	w.requireAnswers(began.Add(repairLimit), append(members, w.size))
	w.totals.slowestRepair = max(w.totals.slowestRepair, time.Since(began).Round(time.Millisecond))
}

func (w *world) setStrict(since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.strictSince = since
}

// requireKept requires that the nodes still have the IDs that they had in the earlier view.
func (w *world) requireKept(earlier []string, nodes []int) {
	for k, view := range w.views(nodes) {
		for _, entry := range earlier {
			if strings.HasPrefix(entry, w.Address(nodes[k], 0)+"=") && !slices.Contains(view, entry) {
				w.fail("stability", "node %d has lost its ID without need", nodes[k])
			}
		}
	}
}

// mild causes what the application must not notice: cut cables, joins and leaves.
func (w *world) mild() {
	time.Sleep(10 * time.Second) // for the rails that the last episode has broken
	w.awaitAgreement(repairLimit, w.nodes(true))
	w.log("mild faults")
	w.setStrict(time.Now())
	kept := w.nodes(true)
	before := w.views(kept)[0]
	if w.rand.IntN(3) > 0 && w.registry == nil { // a registry has only a member's first address
		w.cut()
	}
	for range 1 + w.rand.IntN(3) {
		time.Sleep(w.between(0, 2*time.Second))
		if absent := w.nodes(false); len(absent) > 0 {
			w.start(w.pick(absent, 1)[0])
			w.awaitAgreement(10*time.Second, w.nodes(true))
			continue
		}
		leaver := w.pick(w.nodes(true), 1)
		kept = except(kept, leaver)
		w.leave(leaver[0])
		w.awaitAgreement(time.Second, w.nodes(true))
	}
	time.Sleep(callLimit + time.Second)
	w.requireKept(before, kept)
	w.setStrict(time.Time{})
}

// outage takes a minority away. The majority must go on, and be left alone when the others return.
func (w *world) outage() {
	for len(w.nodes(true)) <= w.quorum() {
		w.start(w.pick(w.nodes(false), 1)[0])
	}
	time.Sleep(10 * time.Second)
	members := w.nodes(true)
	w.awaitAgreement(repairLimit, members)
	before := w.views(members)[0]
	minority := w.pick(members, 1+w.rand.IntN(len(members)-w.quorum()))
	majority := except(members, minority)
	switch w.rand.IntN(4) {
	case 0:
		for _, i := range minority {
			w.kill(i)
		}
	case 1:
		w.mute(minority)
	default:
		w.partition(minority)
	}
	deadline := time.Now().Add(takeoverLimit)
	w.awaitAgreement(takeoverLimit, majority)
	w.requireAnswers(deadline, majority)
	time.Sleep(w.between(0, 40*time.Second))
	w.repair()
	time.Sleep(6 * time.Second)
	w.requireKept(before, majority)
}

// mixed piles up faults of all kinds. Only the safety checks hold meanwhile.
func (w *world) mixed() {
	for range 2 + w.rand.IntN(5) {
		some := w.pick(w.all(), 1+w.rand.IntN(w.size))
		switch choice := w.rand.IntN(10); {
		case choice < 3 || w.registry != nil:
			w.changeMembers()
		case choice == 3:
			w.cut()
		case choice == 4:
			w.partition(some)
		case choice == 5:
			w.mute(some)
		case choice == 6:
			w.separate()
		case choice == 7:
			w.saturate()
		case choice == 8:
			w.heal()
			w.partition(some)
		default:
			w.heal()
		}
		time.Sleep(w.between(0, time.Second<<w.rand.IntN(5)))
	}
}
