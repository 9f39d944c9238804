package actors

import (
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/internal/protoactor"
)

// inlet is what one peer's messages to one actor of ours have taken of the window, until the actor has processed them.
//
// Invariant: count and bytes are the sums over marks; consumed and bytes together are what has come.
type inlet struct {
	in   *inflow
	name string
	// interned: the peer keeps an account of this target, and wants to be told.
	interned bool
	pid      *actor.PID
	// placed counts the messages of take whose way into the mailbox is over.
	placed atomic.Int64

	mu sync.Mutex
	// Owner of the rest: mu.
	taken    int64               // messages that take has noted: those beyond placed may not be in the mailbox yet
	process  *actor.ActorProcess // nil: nobody yet
	box      protoactor.Mailbox
	marks    []mark // from first on, the oldest first
	first    int
	count    int
	bytes    uint64
	consumed uint64 // in total
	told     uint64
	listed   bool // in inflow.busy
}

// mark stands for messages that came one after the other.
type mark struct {
	count int
	bytes uint64
}

// markSize is how many bytes of small messages are given back together.
const markSize = 4 << 10

// given is what an inlet gives back.
type given struct {
	bytes uint64
	tell  uint64 // not 0: tell the peer this total
}

// take notes messages that are about to be posted to the actor's mailbox, and gives back what the actor has processed meanwhile. False: no
// actor has the name now, and nothing is noted. After true the messages cost nothing any more, and posted follows.
func (l *inlet) take(run []*session.Delivery) (given, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.process
	if p == nil || protoactor.Stopping(p) {
		if p = actorOf(l.in.node.system, l.name); p == nil {
			return given{}, false
		}
	}
	var n uint64
	if l.process != p { // another actor has the name
		n = l.drop()
		l.process, l.box = p, protoactor.MailboxOf(p)
	}
	l.taken += int64(len(run))
	before, begun := l.bytes, false
	for _, d := range run {
		begun = l.push(d.Cost) || begun
		d.Cost = 0
	}
	l.in.held.Add(int64(l.bytes - before))
	if !l.listed {
		l.listed = true
		l.in.list(l)
	}
	if begun { // so often is enough: look finds what is left when nothing more comes
		n += l.settle()
	}
	return l.give(n), true
}

// posted: so many messages of take are in the mailbox, or never will be.
func (l *inlet) posted(n int) { l.placed.Add(int64(n)) }

// push notes a message; begun: it is the first one of a mark.
func (l *inlet) push(cost uint64) (begun bool) {
	if last := len(l.marks) - 1; last >= l.first && l.marks[last].bytes+cost <= markSize {
		l.marks[last].count++
		l.marks[last].bytes += cost
	} else {
		l.marks = append(l.marks, mark{1, cost})
		begun = true
	}
	l.count++
	l.bytes += cost
	return begun
}

// pass is take and give back at once: nobody queues the message.
func (l *inlet) pass(cost uint64) given {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.give(cost)
}

// look gives back what has been processed by now; idle: there is nothing left to look for.
func (l *inlet) look() (g given, idle bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.settle()
	if l.count > 0 && protoactor.Stopping(l.process) {
		// A mailbox may be left as it is when its actor stops.
		if now, _ := l.in.node.system.ProcessRegistry.GetLocal(l.name); now != actor.Process(l.process) {
			n += l.drop()
		}
	}
	l.listed = l.count > 0
	return l.give(n), !l.listed
}

// settle takes out the messages that have been processed: of ours at most as many are left as the mailbox has in all.
func (l *inlet) settle() uint64 {
	if l.count == 0 {
		return 0
	}
	var n uint64
	// In this order: what is not being posted is in the mailbox, or was.
	left := int(l.taken - l.placed.Load())
	left += l.box.Unprocessed()
	for l.count > 0 && l.count-l.marks[l.first].count >= left {
		m := l.marks[l.first]
		l.count -= m.count
		n += m.bytes
		l.first++
	}
	switch {
	case l.first == len(l.marks):
		l.marks, l.first = l.marks[:0], 0
	case l.first >= 1024 && 2*l.first >= len(l.marks):
		l.marks, l.first = l.marks[:copy(l.marks, l.marks[l.first:])], 0
	}
	l.free(n)
	return n
}

// drop takes all out: the actor is no more.
func (l *inlet) drop() uint64 {
	n := l.bytes
	l.marks, l.first, l.count = l.marks[:0], 0, 0
	l.free(n)
	return n
}

func (l *inlet) free(n uint64) {
	if n > 0 {
		l.bytes -= n
		l.in.held.Add(-int64(n))
	}
}

// give counts what goes back to the peer.
func (l *inlet) give(n uint64) given {
	g := given{bytes: n}
	l.consumed += n
	if l.interned && l.consumed-l.told >= l.in.tellEvery {
		l.told, g.tell = l.consumed, l.consumed
	}
	return g
}
