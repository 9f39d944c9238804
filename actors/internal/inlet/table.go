package inlet

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/endpoint/flow/inbound"
	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/snapshot"
)

// Node is what flow control needs from its node.
type Node struct {
	System *actor.ActorSystem
	// LocalID translates the id that a peer uses, and PublicID is its inverse. IsLocal reports whether an address is this node's.
	LocalID, PublicID func(id string) string
	IsLocal           func(address string) bool
	// IsRequest reports whether an id is that of a call or a future.
	IsRequest func(id string) bool
	// Ask sends a request to a local process and waits for the reply.
	Ask func(context.Context, *actor.PID, any) (any, error)
	// Blame reports a panic and refuses the messages that caused it.
	Blame func(from *endpoint.Endpoint, value any, of ...*session.Delivery)
	// Paused reports that an actor has been paused. Reclaim asks for the unused credit of streams. Neither blocks.
	Paused  func(id string)
	Reclaim func()
	// Sample is called a few times a second, to look at the Backlogs. Dropped reports a peer's message that no actor gets.
	Sample  func()
	Dropped func(peer, target string, sender *actor.PID, cause snapshot.LossCause, err error)
	// WaitsForCredit reports whether a sender of this node is blocked. No lock may be held.
	WaitsForCredit func() bool
	// Go starts a goroutine, which must return once Ended is closed.
	Go    func(func()) bool
	Ended <-chan struct{}
	// Workers runs the actors that get remote messages, unless they have a dispatcher of their own.
	Workers *Workers
}

// NewTable returns an empty table.
func NewTable(node *Node, cfg inbound.Config) *Table {
	budget := inbound.NewBudget(cfg)
	return &Table{node: node, wake: make(chan struct{}, 1), heavyFrom: budget.HeavyFrom(), governor: governor{
		began: time.Now(), budget: budget, members: make(map[*inbound.Peer]*inflow), decoding: decoding{spare: budget.Spare()},
	}}
}

// Table is the node's table of inlets. While it has any, a goroutine returns the credit of processed messages and retires inlets.
//
// Its locks are taken in this order: polling, an inlet's, mu.
type Table struct {
	node    *Node
	inflows sync.Map // *inflow by *endpoint.Endpoint
	wake    chan struct{}
	// alert is set while the goroutine polls often, because a sender may be waiting.
	alert   atomic.Bool
	polling sync.Mutex
	// spare is memory for the next poll's refunds, of which thousands of actors have one each.
	spare sync.Pool

	notified atomic.Bool // see Notified

	governor  governor
	heavyFrom uint64 // see inbound.Budget.HeavyFrom

	mu      sync.Mutex
	byID    map[string]*Inlet
	all     []namedInlet // also those whose id has a new inlet
	busy    []*Inlet     // those that may hold credit
	sweepAt int
	tended  bool
}

type namedInlet struct {
	id string
	*Inlet
}

const (
	// While a sender may be waiting, mailboxes are polled every pollEvery, and less often, down to pollLeast, while none makes progress.
	// Each inlet adds pollRest, about ten times what polling it costs.
	pollEvery = time.Millisecond
	pollLeast = 16 * time.Millisecond
	pollRest  = time.Microsecond

	// Inlets are swept every sweepEvery, and when their number has doubled. That of a live actor lasts for unusedSweeps without messages.
	sweepEvery   = 200 * time.Millisecond
	unusedSweeps = 10
	fewInlets    = 64
)

// lock returns the locked inlet of the process with that id, or else of the dead letter process.
func (t *Table) lock(id string) *Inlet {
	for {
		t.mu.Lock()
		old := t.byID[id]
		t.mu.Unlock()
		if old != nil && old.lock() {
			return old
		}
		p, ok := t.node.System.ProcessRegistry.GetLocal(id)
		if !ok && id != deadLetterID {
			id = deadLetterID
			continue
		}
		l := &Inlet{table: t, to: newRecipient(t.node, id, p)}
		l.to.origins = l
		l.footprint, l.recent.list = footprintOf(l.to), l.inline[:0]
		if l.to.router {
			l.lagging = new(lagging)
		}
		if !l.to.prompt {
			l.relay = &relay{inlet: l, to: l.to}
		}
		l.mu.Lock()
		if t.replace(id, old, l) {
			return l
		}
	}
}

// lockOf is lock for a process that has been looked up. If its id has passed to another since, it returns the dead letter process's inlet.
func (t *Table) lockOf(p actor.Process, id string) *Inlet {
	l := t.lock(id)
	if l.to.is(p) {
		return l
	}
	l.mu.Unlock()
	return t.lock(deadLetterID)
}

// replace enters an inlet, unless another goroutine has done so for that id.
func (t *Table) replace(id string, old, l *Inlet) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[id] != old {
		return false
	}
	if t.byID == nil {
		t.byID, t.sweepAt = make(map[string]*Inlet), fewInlets
	}
	t.byID[id] = l
	t.all = append(t.all, namedInlet{id, l})
	if len(t.all) >= t.sweepAt {
		t.rouse()
	}
	if !t.tended {
		t.tended = t.node.Go(t.tend)
	}
	return true
}

func (t *Table) list(l *Inlet) {
	t.mu.Lock()
	t.busy = append(t.busy, l)
	t.mu.Unlock()
}

// rouse has the goroutine poll soon.
func (t *Table) rouse() {
	if !t.alert.Load() && t.alert.CompareAndSwap(false, true) {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

// poll returns the credit of processed messages. It returns how many inlets it polled, and whether any had made progress.
func (t *Table) poll() (polled int, progress bool) {
	t.polling.Lock()
	t.mu.Lock()
	list := t.busy // it stays visible to holding
	t.mu.Unlock()
	done, ok := t.spare.Get().(*refunds)
	if !ok {
		done = new(refunds)
	}
	var kept []*Inlet
	for i, l := range list {
		prefetchNext(list[i:])
		var busy bool
		*done, busy = l.poll(*done)
		if busy {
			kept = append(kept, l)
		}
	}
	t.mu.Lock()
	t.busy = append(kept, t.busy[len(list):]...)
	t.mu.Unlock()
	t.polling.Unlock()
	done.pay()
	done.collect()
	progress = len(*done) > 0
	clear(*done)
	*done = (*done)[:0]
	t.spare.Put(done)
	return len(list), progress
}

// holding returns the inlets that may hold credit. The caller must not change the result.
func (t *Table) holding() []*Inlet {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.busy
}

// Awaited reports whether some local actor has yet to process a remote message. Otherwise no peer waits for this node, and no local
// sender is part of a wait cycle.
func (t *Table) Awaited() bool {
	return slices.ContainsFunc(t.holding(), func(l *Inlet) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.charged().count > 0 && l.pending() > 0
	})
}

// sweep retires inlets if they have aged or become many, and reports whether any remain. If not, the goroutine must end.
func (t *Table) sweep(age int) bool {
	t.mu.Lock()
	list, due := t.all, age > 0 || len(t.all) >= t.sweepAt
	t.mu.Unlock()
	if !due {
		return true
	}
	kept := make([]namedInlet, 0, len(list))
	for _, l := range list {
		if !l.retire(age) {
			kept = append(kept, l)
			continue
		}
		t.mu.Lock()
		if t.byID[l.id] == l.Inlet {
			delete(t.byID, l.id)
		}
		t.mu.Unlock()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(kept, t.all[len(list):]...)
	t.sweepAt = max(fewInlets, 2*len(kept))
	t.tended = len(t.all) > 0
	if !t.tended {
		t.byID, t.all = nil, nil
	}
	return t.tended
}

// tend is the goroutine.
func (t *Table) tend() {
	pause, swept, reported := pollEvery, time.Now(), time.Now()
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-t.wake:
			pause = pollEvery
			timer.Reset(pause)
			continue
		case <-timer.C:
		case <-t.node.Ended:
			return
		}
		polled, progress := t.poll()
		t.plan()
		if time.Since(reported) >= outbound.StallReport {
			reported = time.Now()
			t.reportBlocked()
		}
		age := 0
		if time.Since(swept) >= sweepEvery {
			age, swept = 1, time.Now()
			t.node.Sample()
		}
		if !t.sweep(age) {
			return
		}
		pause = min(pause+pause/4, pollLeast)
		if progress {
			pause = pollEvery
		}
		if t.calmDown() {
			timer.Reset(sweepEvery)
			continue
		}
		t.alert.Store(true)
		timer.Reset(pause + time.Duration(polled)*pollRest)
	}
}

// calmDown ends the frequent polls unless a sender may be waiting, and reports whether they are over.
func (t *Table) calmDown() bool {
	if !t.alert.Load() { // whoever makes an inflow pressing sets it, so the peers need no visit
		return true
	}
	if t.anyPressing() {
		return false
	}
	t.alert.Store(false)
	return !t.anyPressing() // checked again, for a reader that still saw alert set
}

// PostSystem delivers a system message to a local process without blocking.
func (t *Table) PostSystem(id string, message any) {
	t.lock(t.node.LocalID(id)).postSystem(id, message)
}

// postSystem releases the inlet's lock.
func (l *Inlet) postSystem(id string, message any) {
	to := l.to
	if !to.prompt {
		l.relay.add(relayed{message: message, id: id}, local.AsSystem)
	}
	l.mu.Unlock()
	if to.prompt {
		to.sendSystem(id, message)
	}
}

// PostSystemTo is PostSystem for a process that has been looked up. An ordinary actor needs no inlet, and answers a Watch even if it has
// stopped since.
func (t *Table) PostSystemTo(p actor.Process, id string, message any) {
	if a, ok := p.(*actor.ActorProcess); ok && protoactor.MailboxOf(a).Prompt {
		a.SendSystemMessage(nil, message)
		return
	}
	t.lockOf(p, t.node.LocalID(id)).postSystem(id, message)
}

// PostUser delivers a message of the node itself to a local process, behind the remote ones and without blocking.
func (t *Table) PostUser(id string, message any) { t.lock(id).postUser(id, message) }

// PostUserTo is PostUser for a process that has been looked up.
func (t *Table) PostUserTo(p actor.Process, id string, message any) {
	t.lockOf(p, id).postUser(id, message)
}

// postUser releases the inlet's lock.
func (l *Inlet) postUser(id string, message any) {
	to := l.to
	if !to.prompt {
		l.taken++
		l.relay.add(relayed{message: message, id: id}, local.AsUser)
	}
	l.mu.Unlock()
	if to.prompt {
		to.Send(id, message)
	}
}

// Pending returns an upper bound of a local process's unprocessed messages.
func (t *Table) Pending(id string) int {
	l := t.lock(id)
	defer l.mu.Unlock()
	return l.pending()
}

// PollPause returns how long to wait between two polls of n mailboxes.
func PollPause(n int) time.Duration { return pollEvery + time.Duration(n)*pollRest }
