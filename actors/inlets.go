package actors

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// inlets is the node's table of inlets. While it has any, a goroutine returns the credit of processed messages and retires inlets.
//
// Its locks are taken in this order: polling, an inlet's, mu.
type inlets struct {
	node *Node
	wake chan struct{}
	// alert is set while the goroutine polls often, because a sender may be waiting.
	alert   atomic.Bool
	polling sync.Mutex

	mu      sync.Mutex
	byID    map[string]*inlet
	all     []namedInlet // also those whose id has a new inlet
	busy    []*inlet     // those that may hold credit
	sweepAt int
	tended  bool
}

type namedInlet struct {
	id string
	*inlet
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
func (t *inlets) lock(id string) *inlet {
	for {
		t.mu.Lock()
		old := t.byID[id]
		t.mu.Unlock()
		if old != nil && old.lock() {
			return old
		}
		p, ok := t.node.system.ProcessRegistry.GetLocal(id)
		if !ok && id != deadLetterID {
			id = deadLetterID
			continue
		}
		l := &inlet{to: newRecipient(t.node, id, p)}
		if !l.to.prompt {
			l.relay = new(relay)
		}
		l.mu.Lock()
		if t.replace(id, old, l) {
			return l
		}
	}
}

// replace enters an inlet, unless another goroutine has done so for that id.
func (t *inlets) replace(id string, old, l *inlet) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[id] != old {
		return false
	}
	if t.byID == nil {
		t.byID, t.sweepAt = make(map[string]*inlet), fewInlets
	}
	t.byID[id] = l
	if t.all = append(t.all, namedInlet{id, l}); len(t.all) >= t.sweepAt {
		t.rouse()
	}
	if !t.tended {
		t.tended = t.node.track(t.tend)
	}
	return true
}

func (t *inlets) list(l *inlet) {
	t.mu.Lock()
	t.busy = append(t.busy, l)
	t.mu.Unlock()
}

// rouse has the goroutine poll soon.
func (t *inlets) rouse() {
	if !t.alert.Load() && t.alert.CompareAndSwap(false, true) {
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

// poll returns the credit of processed messages. It returns how many inlets it polled, and whether any had made progress.
func (t *inlets) poll() (polled int, progress bool) {
	t.polling.Lock()
	t.mu.Lock()
	list := t.busy // it stays visible to holding
	t.mu.Unlock()
	var done refunds
	var kept []*inlet
	for _, l := range list {
		var busy bool
		if done, busy = l.poll(done); busy {
			kept = append(kept, l)
		}
	}
	t.mu.Lock()
	t.busy = append(kept, t.busy[len(list):]...)
	t.mu.Unlock()
	t.polling.Unlock()
	done.pay()
	return len(list), len(done) > 0
}

// holding returns the inlets that may hold credit. The caller must not change the result.
func (t *inlets) holding() []*inlet {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.busy
}

// awaited reports whether some local actor has yet to process a remote message. Otherwise no peer waits for this node, and no local
// sender is part of a wait cycle.
func (t *inlets) awaited() bool {
	return slices.ContainsFunc(t.holding(), func(l *inlet) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.count > 0 && l.pending() > 0
	})
}

// busyByPeer counts the inlets that hold each peer's credit.
func (t *inlets) busyByPeer() map[*inflow]int {
	counts, last := make(map[*inflow]int), make(map[*inflow]*inlet)
	for _, l := range t.holding() {
		l.mu.Lock()
		for _, c := range l.charges[l.first:] {
			if in := c.account.in; last[in] != l {
				last[in] = l
				counts[in]++
			}
		}
		l.mu.Unlock()
	}
	return counts
}

// sweep retires inlets if they have aged or become many, and reports whether any remain. If not, the goroutine must end.
func (t *inlets) sweep(age int) bool {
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
		if t.byID[l.id] == l.inlet {
			delete(t.byID, l.id)
		}
		t.mu.Unlock()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(kept, t.all[len(list):]...)
	t.sweepAt = max(fewInlets, 2*len(kept))
	if t.tended = len(t.all) > 0; !t.tended {
		t.byID, t.all = nil, nil
	}
	return t.tended
}

// tend is the goroutine.
func (t *inlets) tend() {
	pause, swept := pollEvery, time.Now()
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-t.wake:
			pause = pollEvery
			timer.Reset(pause)
			continue
		case <-timer.C:
		case <-t.node.ended:
			return
		}
		polled, progress := t.poll()
		age := 0
		if time.Since(swept) >= sweepEvery {
			age, swept = 1, time.Now()
		}
		if !t.sweep(age) {
			return
		}
		if pause = min(pause+pause/4, pollLeast); progress {
			pause = pollEvery
		}
		if !t.node.anyPressing() {
			if t.alert.Store(false); !t.node.anyPressing() { // checked again, for a reader that still saw alert set
				timer.Reset(sweepEvery)
				continue
			}
		}
		t.alert.Store(true)
		timer.Reset(pause + time.Duration(polled)*pollRest)
	}
}

// postSystem delivers a system message to a local process without blocking.
func (t *inlets) postSystem(id string, message any) {
	l := t.lock(t.node.names.local(id))
	to := l.to
	if !to.prompt {
		l.enqueue(&l.relay.system, relayed{message: message, id: id})
	}
	l.mu.Unlock()
	if to.prompt {
		to.sendSystem(id, message)
	}
}

// postSystemTo is postSystem for a process that has been looked up. An ordinary actor needs no inlet, and answers a Watch even if it has
// stopped since.
func (t *inlets) postSystemTo(p actor.Process, id string, message any) {
	if a, ok := p.(*actor.ActorProcess); ok && protoactor.MailboxOf(a).Prompt {
		a.SendSystemMessage(nil, message)
		return
	}
	t.postSystem(id, message)
}

// postUser delivers a message of the node itself to a local process, behind the remote ones and without blocking.
func (t *inlets) postUser(id string, message any) {
	l := t.lock(id)
	to := l.to
	if !to.prompt {
		l.taken++
		l.enqueue(&l.relay.user, relayed{message: message, id: id})
	}
	l.mu.Unlock()
	if to.prompt {
		to.send(id, message)
	}
}
