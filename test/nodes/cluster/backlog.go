package main

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

// This file moves grains that have a backlog of one-way jobs.

const (
	backlogKind = "backlog"
	// backlogGrains is how many grains of one member have a backlog.
	backlogGrains = 6
)

// A job's first byte says how the grain does it.
const (
	atOnce   = iota // in its handler
	passesOn        // it takes a quarter of the time, and sends the grain a job
	awaits          // it ends in an Await
	jobKinds
)

// backlog counts the jobs of one episode. Owner: world.mu.
type backlog struct {
	jobTime        time.Duration
	accepted, done int
	// running counts the activations that have not got Stopping.
	running int
}

func (w *world) countJobs(f func(*backlog)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.backlog)
}

// worker is the grain of kind backlogKind.
func (w *world) worker(c actor.Context) {
	finish := func() { w.countJobs(func(b *backlog) { b.done++ }) }
	switch m := c.Message().(type) {
	case *cluster.ClusterInit:
		w.countJobs(func(b *backlog) { b.running++ })
	case *actor.Stopping:
		w.countJobs(func(b *backlog) { b.running-- })
	case []byte:
		switch m[0] {
		case atOnce:
			time.Sleep(w.backlog.jobTime)
			finish()
		case passesOn:
			time.Sleep(w.backlog.jobTime / 4)
			c.Send(c.Self(), []byte{atOnce})
		case awaits:
			time.Sleep(w.backlog.jobTime)
			actors.Await(c, func(context.Context) (bool, error) {
				time.Sleep(awaitTime)
				return true, nil
			}, func(bool, error) { finish() })
		}
	}
}

// fill gives some grains of a member a backlog of that length.
func (w *world) fill(home *member, length time.Duration, kinds int) {
	client := w.members[w.size]
	w.backlog = backlog{jobTime: w.between(50*ms, 400*ms)}
	for filled := 0; filled < backlogGrains; {
		pid := client.cluster.Get(keyOf(w.rand.IntN(1<<30)), backlogKind)
		if pid.GetAddress() != home.Address() {
			continue
		}
		filled++
		from, job := []*member{client, home}[w.rand.IntN(2)], []byte{byte(w.rand.IntN(kinds))}
		for range length / (w.backlog.jobTime / 4 * 5) {
			if err := from.Send(context.Background(), actor.NewPID(pid.GetAddress(), pid.GetId()), job); err != nil {
				w.fail("backlog", "a job was not sent: %v", err)
			}
			w.countJobs(func(b *backlog) { b.accepted++ })
		}
	}
	time.Sleep(50 * ms)
}

// backlogs starts or stops a member while grains have up to a minute of jobs.
func (w *world) backlogs() {
	for _, i := range w.nodes(false) {
		w.start(i)
	}
	w.awaitAgreement(2*timeout, w.nodes(true), w.size)
	length := w.between(time.Second, time.Minute)
	if w.rand.IntN(2) == 0 {
		w.joinAmidBacklogs(length)
	} else {
		w.stopAmidBacklogs(length)
	}
}

// joinAmidBacklogs requires that every job is done in its time, and that the grains then move.
func (w *world) joinAmidBacklogs(length time.Duration) {
	w.plannedLeave(joinedMember, 0)
	w.fill(w.members[0], length, jobKinds)
	w.start(joinedMember)
	time.Sleep(length + time.Second)
	w.countJobs(func(b *backlog) {
		if b.done != b.accepted {
			w.failLocked("backlog", "a join has left %d of %d jobs done, with a backlog of %v", b.done, b.accepted, length)
		}
	})
}

// stopAmidBacklogs requires that a backlog which fits the deadline is done. Of a longer one, each job must be done or counted as lost, and
// the grains must get their clean-up.
func (w *world) stopAmidBacklogs(length time.Duration) {
	m, limit := w.members[joinedMember], w.between(10*time.Second, time.Minute)
	fits, kinds := length < limit/5*3, jobKinds
	if !fits {
		kinds = awaits // an Await that is cut off is no message
	}
	w.fill(m, length, kinds)
	elsewhere := 0
	w.countJobs(func(b *backlog) { elsewhere = b.running - backlogGrains })
	began := time.Now()
	err := w.stopWithin(m, limit)
	took, lost := time.Since(began), 0
	for _, count := range m.Snapshot().Actors.Lost {
		lost += int(count)
	}
	w.countJobs(func(b *backlog) {
		switch {
		case fits && (b.done != b.accepted || err != nil || took > length+stopLimit):
			w.failLocked("backlog", "a stop within %v has left %d of %d jobs done after %v, with a backlog of %v",
				limit, b.done, b.accepted, took, length)
		case b.done+lost != b.accepted:
			w.failLocked("backlog", "of %d jobs, %d are done and %d counted as lost", b.accepted, b.done, lost)
		case lost > 0 && err == nil:
			w.failLocked("backlog", "Shutdown has lost %d jobs, and returned nil", lost)
		case b.running != elsewhere:
			w.failLocked("clean-up", "%d grains have not got Stopping within %v", b.running-elsewhere, limit)
		}
	})
	w.bury(m)
	w.Kill(m.Index)
}
