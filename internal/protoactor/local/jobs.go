package local

import (
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// Jobs lets a node's shutdown wait for the work that actors have begun. A job is a Turn for a user message, together with the Turns that
// follow from it. The zero value is ready for use.
//
// A shutdown has two steps. It first waits for the jobs that it has chosen with Include, so that a stream of new ones cannot prolong that.
// Then it poisons actors, which may begin further jobs on their way to the pill: DelayPills lets those finish too.
// Last, IncludeRemote chooses the jobs that peers' messages have begun meanwhile.
type Jobs struct {
	ending atomic.Bool // Include has been called

	mu sync.Mutex
	// Owner of the rest, and of the jobs: mu.
	open     map[*job]struct{}
	included int           // open jobs in that state
	actors   map[*Life]int // the same by actor, without zeros
	delaying bool
	ended    int // jobs that a pill was waiting for
}

type job struct {
	life  *Life
	turns int // those that are not over
	// At most one is set: Include has counted the job, or it delays its actor's pill.
	included, delays bool
	overdue          bool // it was included, and is no longer waited for
	remote           bool // a peer's one-way message has begun it, during the shutdown
}

// begin adds a Turn to the job of the Turn that is running, or else to a new one. It is called in the actor's goroutine. js may be nil.
func (js *Jobs) begin(t *Turn) {
	if js == nil {
		return
	}
	switch t.context.Message().(type) {
	case nil, actor.SystemMessage, actor.AutoReceiveMessage: // such work, as a loop begun by Started, may last as long as its actor
		return
	}
	if protoactor.IsClusterInit(t.context.Message()) { // it is part of a grain's start
		return
	}
	l, remote := t.to.life, false
	if js.ending.Load() {
		_, remote = l.senderOf(protoactor.Current(t.context))
	}
	js.mu.Lock()
	defer js.mu.Unlock()
	if t.over.Load() {
		return
	}
	if running := l.turns.running; running != nil && running.job != nil {
		t.job = running.job
		t.job.turns++
		if m := l.mover(); m != nil {
			m.NoteFollowUp(l.Self)
		}
		return
	}
	if js.open == nil {
		js.open = make(map[*job]struct{})
	}
	t.job = &job{life: l, turns: 1, remote: remote}
	js.open[t.job] = struct{}{}
	l.jobs.Add(1)
	if m := l.mover(); m != nil {
		m.NoteWork(protoactor.Current(t.context))
	}
	if js.delaying {
		t.job.delayPill()
	}
}

// end records that a Turn is over. js may be nil.
func (js *Jobs) end(t *Turn) {
	if js == nil {
		return
	}
	js.mu.Lock()
	defer js.mu.Unlock()
	j := t.job
	if j == nil {
		return
	}
	j.turns--
	if j.turns > 0 {
		return
	}
	delete(js.open, j)
	if j.included && !j.overdue {
		js.included--
		js.actors[j.life]--
		if js.actors[j.life] == 0 {
			delete(js.actors, j.life)
		}
	}
	if j.life.jobs.Add(-1) == 0 && j.life.mover() != nil {
		j.life.mover().Wake()
	}
	if j.releasePill() {
		js.ended++
	}
}

// Include adds the jobs that are open now to those that Remaining counts.
func (js *Jobs) Include() { js.include(true) }

// IncludeRemote is Include for the jobs that peers' one-way messages have begun since the first Include. It leaves out those of loops and
// timers, which always have one open.
func (js *Jobs) IncludeRemote() { js.include(false) }

func (js *Jobs) include(all bool) {
	js.ending.Store(true)
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.actors == nil {
		js.actors = make(map[*Life]int)
	}
	for j := range js.open {
		if !j.included && (all || j.remote) {
			j.included = true
			js.included++
			js.actors[j.life]++
		}
	}
}

// GiveUp stops counting the included jobs, which have had their time. It returns how many such jobs are open, earlier ones included.
func (js *Jobs) GiveUp() (overdue int) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.included = 0
	clear(js.actors)
	for j := range js.open {
		if j.included {
			j.overdue = true
			overdue++
		}
	}
	return overdue
}

// Open reports whether any job is open.
func (js *Jobs) Open() bool {
	js.mu.Lock()
	defer js.mu.Unlock()
	return len(js.open) > 0
}

// Remaining returns how many included jobs are open, and how many actors have them.
func (js *Jobs) Remaining() (jobs, actors int) {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.included, len(js.actors)
}

// DelayPills makes a PoisonPill wait for its actor's jobs, until ReleasePills. Included jobs have had their time, and delay nothing.
func (js *Jobs) DelayPills() {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.delaying = true
	for j := range js.open {
		if !j.included {
			j.delayPill()
		}
	}
}

// Ended returns how many jobs have ended while a pill was waiting for them.
func (js *Jobs) Ended() int {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.ended
}

// ReleasePills ends DelayPills, and returns how many jobs a pill was still waiting for.
func (js *Jobs) ReleasePills() (unfinished int) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.delaying = false
	for j := range js.open {
		if j.releasePill() {
			unfinished++
		}
	}
	return unfinished
}

func (j *job) delayPill() {
	if !j.life.unhooked { // only hooks see the pill
		j.delays = true
		j.life.pill.jobs.Add(1)
	}
}

// releasePill reports whether a pill was waiting for the job.
func (j *job) releasePill() bool {
	if !j.delays {
		return false
	}
	j.delays = false
	j.life.pill.jobs.Add(-1)
	return j.life.wakePill()
}
