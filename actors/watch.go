package actors

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/internal/protoactor"
)

// watches are the local actors that watch actors of peers. The peer's actor tells them when it
// stops; when the endpoint ends, this table does.
//
// Invariant: a watch leaves the table exactly once, and whoever takes it out tells the watcher,
// unless that was Unwatch.
// Invariant: size counts the watches in byName; those of watchers that have stopped are at most
// half of them, or minSweep.
type watches struct {
	node *Node
	mu   sync.Mutex
	// byName has mostly one element a key: actors of two peers, or one by two addresses, may have
	// the same id.
	byName  map[watchName][]*watch
	size    int
	sweepAt int
}

// watchName are the ids of both actors.
type watchName struct{ watcher, watchee string }

// watch is one local actor watching one remote one.
type watch struct {
	peer *peer
	// watcher is an id, because a PID would keep a stopped actor in memory.
	watcher string
	// who is the watchee as the watcher knows it.
	who *actor.PID
	// sent names the epoch that the watch belongs to.
	sent endpoint.Receipt
	// unwatched are the receipts of Unwatch messages to other addresses, which may prove to be the same node's. Owner: watches.mu.
	unwatched []*endpoint.Receipt
}

func (w *watch) name() watchName { return watchName{w.watcher, w.who.Id} }

// watch sends a Watch and records it, if the watcher is local.
func (t *watches) watch(p *process, who, watcher *actor.PID) {
	if watcher == nil {
		return
	}
	message := letter{system: true, message: &actor.Watch{Watcher: t.node.outward(watcher)}}
	if !t.node.isLocal(watcher.Address) {
		p.sendSystem(who, message.message)
		return
	}
	w, crowded := t.add(&watch{peer: p.peer, watcher: watcher.Id, who: who})
	if crowded {
		t.sweep()
	}
	if err := p.trySystem(message, &w.sent); err != nil {
		t.tell(w, actor.TerminatedReason_AddressTerminated)
	}
}

// add returns the watch in the table: w, or an equal one whose epoch has not ended. It also reports whether a sweep is due.
func (t *watches) add(w *watch) (kept *watch, crowded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, other := range t.byName[w.name()] {
		if e := other.sent.Endpoint(); other.peer.address == w.peer.address && (e == nil || e.Err() == nil) {
			other.unwatched = nil
			return other, false
		}
	}
	t.byName[w.name()] = append(t.byName[w.name()], w)
	t.size++
	if t.size < t.sweepAt {
		return w, false
	}
	t.sweepAt = 2 * t.size
	return w, true
}

// sweep unwatches for the watchers that have stopped, which protoactor does not do.
func (t *watches) sweep() {
	for _, w := range t.matching(func(*watch) bool { return true }) {
		if _, alive := t.node.system.ProcessRegistry.GetLocal(w.watcher); !alive {
			t.unwatch(w.peer.process(w.who.Id), t.node.system.NewLocalPID(w.watcher))
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweepAt = max(minSweep, 2*t.size)
}

// take removes the watch; false: somebody else has.
func (t *watches) take(w *watch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.byName[w.name()]
	for i, other := range list {
		if other != w {
			continue
		}
		t.size--
		if len(list) == 1 {
			delete(t.byName, w.name())
		} else {
			t.byName[w.name()] = append(list[:i:i], list[i+1:]...)
		}
		return true
	}
	return false
}

// tell ends the watch, and tells the watcher why.
func (t *watches) tell(w *watch, why actor.TerminatedReason) {
	if !t.take(w) {
		return
	}
	for _, receipt := range w.unwatched {
		if e := receipt.Endpoint(); e != nil && e == w.sent.Endpoint() {
			return
		}
	}
	message := &actor.Terminated{Who: w.who, Why: why}
	if watcher, ok := t.node.system.ProcessRegistry.GetLocal(w.watcher); protoactor.IsPlainFuture(watcher) {
		watcher.SendSystemMessage(t.node.system.NewLocalPID(w.watcher), message)
	} else if ok {
		t.node.inlets.PostSystemTo(watcher, w.watcher, message)
	}
}

// unwatch removes the watch, under whichever address of the peer it was made, and tells the peer.
func (t *watches) unwatch(p *process, watcher *actor.PID) {
	if watcher == nil {
		return
	}
	to, receipt := p.peer.route.Endpoint(), new(endpoint.Receipt)
	same := func(w *watch) bool {
		on := w.sent.Endpoint()
		if on == nil || to == nil {
			w.unwatched = append(w.unwatched[max(len(w.unwatched)-maxUnwatched, 0):], receipt)
		}
		return w.peer.address == p.peer.address || on != nil && on == to
	}
	if t.node.isLocal(watcher.Address) {
		for _, w := range t.named(watchName{watcher.Id, p.id}, same) {
			t.take(w)
		}
	}
	// If this fails, the peer is gone and there is nothing to unwatch.
	_ = p.trySystem(letter{system: true, message: &actor.Unwatch{Watcher: t.node.outward(watcher)}}, receipt)
}

// maxUnwatched bounds watch.unwatched.
const maxUnwatched = 16

// terminated handles a peer's report that one of its actors has stopped.
func (t *watches) terminated(from *endpoint.Endpoint, watcher string, m *actor.Terminated) {
	for _, w := range t.named(watchName{watcher, m.Who.GetId()}, func(w *watch) bool { return w.sent.Endpoint() == from }) {
		t.tell(w, m.Why)
	}
}

// failed ends the watch whose Watch will not arrive. That had reached an endpoint, or still has its receipt.
func (t *watches) failed(name watchName, to *endpoint.Endpoint, receipt *endpoint.Receipt) {
	for _, w := range t.named(name, func(w *watch) bool { return w.sent.Endpoint() == to && (to != nil || &w.sent == receipt) }) {
		t.tell(w, actor.TerminatedReason_AddressTerminated)
	}
}

// named gives the watches of two ids that match.
func (t *watches) named(name watchName, match func(*watch) bool) []*watch {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found []*watch
	for _, w := range t.byName[name] {
		if match(w) {
			found = append(found, w)
		}
	}
	return found
}

// down tells every watcher of the peer's actors that they are gone.
func (t *watches) down(e *endpoint.Endpoint) {
	for _, w := range t.matching(func(w *watch) bool { return w.sent.Endpoint() == e }) {
		t.tell(w, actor.TerminatedReason_AddressTerminated)
	}
}

// matching gives all watches that match.
func (t *watches) matching(match func(*watch) bool) []*watch {
	t.mu.Lock()
	defer t.mu.Unlock()
	var found []*watch
	for _, list := range t.byName {
		for _, w := range list {
			if match(w) {
				found = append(found, w)
			}
		}
	}
	return found
}
