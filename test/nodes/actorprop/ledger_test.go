package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rma"
)

// record is the history of one message.
type record struct {
	note
	from    *life
	stream  string // messages of one stream to one actor must keep their order
	to      *target
	address string
	sent    time.Time

	forward   *target // the receiver forwards it there
	answers   *record // the request that it replies to
	future    bool    // it is a future's request
	retry     bool    // it was sent after the end of the previous epoch was reported
	lastWords bool    // it was accepted right before Shutdown
	hurried   bool    // its future may time out

	forwarded     *record // what the receiver made of it
	passedGateway bool    // the forwarded request has arrived, so the forwarder no longer matters

	seenBy             []string
	reported, resolved bool
	denied             error // it was reported as not performed
}

func (r *record) String() string {
	return fmt.Sprintf("message %d (%d bytes, sent %s) from node %d/%s to %s/%s", r.id, r.size, clock(r.sent), r.from.Index, r.stream, r.address, r.to.id)
}

func clock(t time.Time) string { return t.Format("04:05.000") }

// fault is a time during which a node was cut off or down (hard), or had a rail cut.
type fault struct {
	node        int
	hard, death bool
	from, until time.Time // until is zero while it lasts
}

// ledger records what a program does, and checks it.
type ledger struct {
	t       *testing.T
	mu      sync.Mutex
	records []*record
	last    map[string]*record // by stream and receiving actor
	faults  []*fault
	watches []*watch
	closed  bool

	transfers []*transfer
	attempts  map[string]*attempt // by the last part of the actor's id
	calls     []*call
	children  map[string]*linked // by id
}

// watch is one watcher's interest in one target.
type watch struct {
	from  *life
	to    *target
	since time.Time
	told  bool
}

func (l *ledger) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *ledger) fail(format string, args ...any) {
	if !l.closed {
		l.closed = true
		l.t.Errorf("%s VIOLATION: %s", clock(time.Now()), fmt.Sprintf(format, args...))
	}
}

func (l *ledger) add(r *record) *note {
	l.locked(func() {
		r.id, r.sent = len(l.records), time.Now()
		l.records = append(l.records, r)
	})
	return &note{r.id, r.size}
}

// faulted reports whether a matching fault of one of the nodes has lasted beyond since.
func (l *ledger) faulted(since time.Time, match func(*fault) bool, nodes ...int) bool {
	return slices.ContainsFunc(l.faults, func(f *fault) bool {
		return match(f) && slices.Contains(nodes, f.node) && (f.until.IsZero() || !f.until.Before(since))
	})
}

func hard(f *fault) bool  { return f.hard }
func death(f *fault) bool { return f.death }
func anyKind(*fault) bool { return true }

// noticed is how long after a fault an epoch may still end because of it.
const noticed = outageLimit + time.Second

// mayFail reports whether the epoch that a message belongs to had a reason to end.
func (l *ledger) mayFail(r *record) bool {
	since, nodes := r.sent.Add(-noticed), []int{r.from.Index, r.to.node}
	if r.retry && !l.faulted(since, func(f *fault) bool { return !f.death }, nodes...) {
		since = r.sent
	}
	return l.faulted(since, hard, nodes...)
}

// mayVanish reports whether a message may have been in the mailbox of an actor that stopped: protoactor discards those.
func (l *ledger) mayVanish(r *record) bool {
	return r.to.stopped || r.to.life != nil && !r.to.life.ended.IsZero() || l.faulted(r.sent, death, r.to.node)
}

// received checks a message that an actor or a future has got.
func (l *ledger) received(n *note, at *life, id string) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.records[n.id]
	key := fmt.Sprintf("%p %s %p %s", r.from, r.stream, at, id)
	switch last := l.last[key]; {
	case at.Index != r.to.node || !strings.HasPrefix(id, r.to.id) || r.to.life != nil && r.to.life != at:
		l.fail("%v reached %s in another node or incarnation", r, id)
	case r.denied != nil:
		l.fail("%v arrived after it was reported as not performed: %v", r, r.denied)
	case slices.Contains(r.seenBy, id) || len(r.seenBy) > 0 && r.to.kind != "broadcast":
		l.fail("%v arrived twice", r)
	case !r.to.terminated.IsZero() && r.sent.After(r.to.terminated):
		l.fail("false Terminated: %v was processed after it", r)
	case last != nil && last.id > r.id && (last.address == r.address || !l.faulted(r.sent.Add(-noticed), anyKind, r.from.Index, r.to.node)):
		// An address that has never answered cannot be known to be the same node's.
		l.fail("%v arrived after %v", r, last)
	}
	r.seenBy, l.last[key] = append(r.seenBy, id), r
	return r
}

// failed checks an error for a message: unless it says that the outcome is unknown, the message must never arrive.
func (l *ledger) failed(r *record, err error) {
	if r.reported = true; errors.Is(err, rma.ErrOutcomeUnknown) {
		return
	}
	if r.denied = err; len(r.seenBy) > 0 {
		l.fail("%v arrived, and was reported as not performed: %v", r, err)
	}
}

// undelivered checks a report at the sender's node.
func (l *ledger) undelivered(n *note, at *life, cause error) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.records[n.id]
	l.failed(r, cause)
	others := func(f *fault) bool { return f != at.shutdown }
	switch {
	case at != r.from:
		l.fail("%v was reported at another node", r)
	case r.hurried && errors.Is(cause, rma.ErrWindowFull):
	case r.lastWords && !l.faulted(r.sent.Add(-noticed), others, at.Index, r.to.node):
		l.fail("%v was accepted, and Shutdown did not send it: %v", r, cause)
	case at.ended.IsZero() && !l.mayFail(r):
		l.fail("%v was lost without a fault: %v", r, cause)
	}
	return r
}

// deadLetter checks a dead letter at the receiver's node.
func (l *ledger) deadLetter(n *note) {
	l.locked(func() {
		r := l.records[n.id]
		if !r.reported && !l.mayVanish(r) && r.to.kind != "dropping" && r.to.kind != "future" {
			l.fail("%v is a dead letter, and its target lives", r)
		}
		r.reported = true
	})
}

// mayLackReply reports whether a request has a reason to stay without its reply.
func (l *ledger) mayLackReply(r *record) bool {
	hops := []*target{r.to, r.forward}
	if r.passedGateway {
		hops = hops[1:]
	}
	for _, to := range hops {
		hop := *r
		if hop.to = to; to != nil && (l.mayFail(&hop) || l.mayVanish(&hop) || to.kind == "dropping") {
			return true
		}
	}
	return !r.from.ended.IsZero()
}

// resolved checks the result of a future.
func (l *ledger) resolved(request *record, result any, err error) {
	l.locked(func() {
		request.resolved = true
		if n, ok := result.(*note); ok {
			reply := l.records[n.id]
			if reply.seenBy = append(reply.seenBy, "future"); reply.answers != request {
				l.fail("%v got the reply to %v", request, reply.answers)
			}
			return
		}
		switch last := cmp.Or(request.forwarded, request); {
		case errors.Is(err, actor.ErrTimeout) && request.hurried:
		case !l.mayLackReply(request):
			l.fail("%v failed without a fault: %v", request, err)
		case errors.Is(err, actor.ErrDeadLetter):
			l.failed(last, err)
		case !errors.Is(err, rma.ErrOutcomeUnknown) && !errors.Is(err, actor.ErrTimeout):
			l.fail("%v failed with an error of no class: %v", request, err)
		}
	})
}

// terminated checks what a watcher is told.
func (l *ledger) terminated(w *watch, why actor.TerminatedReason) {
	l.locked(func() {
		as := &record{from: w.from, to: w.to, sent: w.since}
		switch {
		case w.told:
			l.fail("a second Terminated of %s", w.to.id)
		case why == actor.TerminatedReason_AddressTerminated && !l.mayFail(as) && w.from.ended.IsZero(),
			why != actor.TerminatedReason_AddressTerminated && !l.mayVanish(as):
			l.fail("false Terminated (%s) of %d/%s at node %d", why, w.to.node, w.to.id, w.from.Index)
		case why != actor.TerminatedReason_AddressTerminated && w.to.life != nil && w.to.terminated.IsZero():
			w.to.terminated = time.Now()
		}
		w.told = true
	})
}

// open describes something that has yet to happen, or returns "".
func (l *ledger) open() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		if len(r.seenBy) == 0 && !r.reported && !l.mayVanish(r) {
			return fmt.Sprintf("%v was neither delivered nor reported", r)
		}
		if r.future && !r.resolved && !l.mayLackReply(r) {
			return fmt.Sprintf("%v has no reply", r)
		}
	}
	for _, w := range l.watches {
		if !w.told && w.from.ended.IsZero() && w.to.life != nil && (!w.to.life.ended.IsZero() || !w.to.terminated.IsZero()) {
			return fmt.Sprintf("node %d was not told that %d/%s has stopped", w.from.Index, w.to.node, w.to.id)
		}
	}
	return cmp.Or(l.openTransfer(), l.openAttempt(), l.openCall(), l.openLink())
}
