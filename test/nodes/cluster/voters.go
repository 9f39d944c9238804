package main

import (
	"slices"
	"time"
)

// This file has the episodes in which members come and go without a goodbye, in a cluster that has outgrown its Quorum.

// lastAttempt is how long Shutdown tries to reach a vanished host for which it has gossip or a watch.
const lastAttempt = 4 * time.Second

// vanish ends a member whose host then refuses no connection.
func (w *world) vanish(i int) {
	w.partition([]int{i})
	w.kill(i)
}

// settled returns a cluster of that size whose members are all ready.
func (w *world) settled(size int) []int {
	w.resize(size)
	time.Sleep(timeout)
	return w.nodes(true)
}

// crashNewcomers starts as many members as there are, or fewer, and crashes them at once. The old ones must go on.
func (w *world) crashNewcomers() {
	members := w.settled(2 + w.rand.IntN(max(w.size/2-1, 1)))
	newcomers := w.pick(w.nodes(false), len(members))
	for _, i := range newcomers {
		w.start(i)
	}
	time.Sleep(w.between(0, timeout))
	began := time.Now()
	if w.rand.IntN(2) == 0 {
		w.partition(newcomers)
	}
	w.killTogether(newcomers)()
	w.awaitRemoval(began, newcomers, members)
	w.requireAnswers(began.Add(takeoverLimit), members)
}

// crashLoop starts one newcomer after the other, at any free address, and each soon crashes. The old members must go on.
func (w *world) crashLoop() {
	members := w.settled(2 + w.rand.IntN(min(w.size-2, 2)))
	before, free, vanishes := w.views(members)[0], w.nodes(false), w.rand.IntN(2) == 0
	var began time.Time
	for left := 3 + w.rand.IntN(6); left > 0 && len(free) > 0; left-- {
		i := w.pick(free, 1)[0]
		w.start(i)
		time.Sleep(w.between(0, 2*time.Second))
		if began = time.Now(); vanishes {
			w.vanish(i)
			free = except(free, []int{i})
		} else {
			w.kill(i)
		}
	}
	w.awaitAgreement(repairLimit, members)
	w.requireAnswers(began.Add(takeoverLimit), members)
	w.requireKept(before, members)
}

// loseHosts lets hosts vanish one at a time until three are left, and then restarts those. No call may fail in that deployment.
func (w *world) loseHosts() {
	w.settled(w.size)
	for len(w.nodes(true)) > 3 {
		began, victim := time.Now(), w.pick(w.nodes(true), 1)
		w.vanish(victim[0])
		w.awaitRemoval(began, victim, w.nodes(true))
		w.requireAnswers(began.Add(takeoverLimit), w.nodes(true))
	}
	members := w.calm()
	w.setPlanned(time.Now())
	for _, i := range members {
		w.plannedLeave(i, lastAttempt)
		time.Sleep(w.between(0, 3*timeout))
		w.start(i)
		w.awaitAgreement(2*timeout, members)
		time.Sleep(time.Second)
	}
	time.Sleep(slowCall)
	w.setPlanned(time.Time{})
}

// startInPartition cuts off a minority and some free hosts, and starts and restarts members there. That side has no more hosts than the
// other has seeds, or keeps a member that is a seed. The majority must go on.
func (w *world) startInPartition() {
	members := w.settled(3 + w.rand.IntN(w.size-2))
	side := append(w.pick(members, 1+w.rand.IntN((len(members)-1)/2)), w.pick(w.nodes(false), w.rand.IntN(4))...)
	majority, starting := except(members, side), side
	seeds := w.all()[:w.seedCount()]
	if len(side) > len(except(seeds, side)) {
		if starting = side[1:]; !slices.Contains(seeds, side[0]) {
			starting = nil
		}
	}
	began := time.Now()
	w.partition(side)
	for _, i := range starting {
		time.Sleep(w.between(0, timeout))
		if slices.Contains(members, i) {
			w.kill(i)
		}
		w.start(i)
	}
	time.Sleep(w.between(timeout, 3*timeout))
	w.requireAnswers(time.Now().Add(max(takeoverLimit-time.Since(began), timeout)), majority)
}
