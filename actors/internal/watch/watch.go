// Package watch keeps the watches between local actors and those of peers, in both directions, so that each ends with its session.
//
// Owner: a node owns one Outgoing and one Incoming.
package watch

import (
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/internal/protoactor"
)

// Node is what the watches need from their node. No function blocks.
type Node struct {
	System *actor.ActorSystem
	// IsLocal reports whether an address is this node's. Outward returns a local PID as peers know it.
	IsLocal func(address string) bool
	Outward func(*actor.PID) *actor.PID
	// Send sends a system message to a remote actor. Endpoint returns the session that an address leads to, or nil.
	Send     func(to *actor.PID, message any, receipt *outbound.Receipt) error
	Endpoint func(address string) *endpoint.Endpoint
	// Post and PostTo deliver a system message to a local process.
	Post   func(id string, message any)
	PostTo func(p actor.Process, id string, message any)
}

// MinSweep is the number of watches below which those of stopped watchers are not searched for.
const MinSweep = 1024

// Outgoing holds the local actors that watch actors of peers. The peer reports when its actor stops, and this table when the session ends.
//
// Invariant: a watch leaves the table exactly once. The goroutine that removes it notifies the watcher, except in Unwatch.
// Invariant: size counts the watches in byName. Those of stopped watchers are at most half of them, or MinSweep.
type Outgoing struct {
	node *Node
	mu   sync.Mutex
	// A key usually has one watch. Actors of two peers, or one actor at two addresses, may have the same id.
	byName  map[watchName][]*watch
	size    int
	sweepAt int
}

// NewOutgoing returns an empty table.
func NewOutgoing(n *Node) *Outgoing {
	return &Outgoing{node: n, byName: make(map[watchName][]*watch), sweepAt: MinSweep}
}

// watchName are the ids of both actors.
type watchName struct{ watcher, watchee string }

// watch is one local actor watching one remote one.
type watch struct {
	// watcher is an id, because a PID would keep a stopped actor in memory.
	watcher string
	// who is the watchee as the watcher knows it.
	who *actor.PID
	// sent names the epoch that the watch belongs to.
	sent outbound.Receipt
	// unwatched are the receipts of Unwatch messages to other addresses, which may prove to be the same node's. Owner: Outgoing.mu.
	unwatched []*outbound.Receipt
}

func (w *watch) name() watchName { return watchName{w.watcher, w.who.Id} }

// Watch sends a local watcher's Watch, and records it.
func (t *Outgoing) Watch(who, watcher *actor.PID) {
	w, crowded := t.add(&watch{watcher: watcher.Id, who: who})
	if crowded {
		t.sweep()
	}
	if err := t.node.Send(who, &actor.Watch{Watcher: t.node.Outward(watcher)}, &w.sent); err != nil {
		t.tell(w, actor.TerminatedReason_AddressTerminated)
	}
}

// add returns the watch in the table: w, or an equal one whose epoch has not ended. It also reports whether a sweep is due.
func (t *Outgoing) add(w *watch) (kept *watch, crowded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, other := range t.byName[w.name()] {
		if e := endpoint.AcceptedBy(&other.sent); other.who.Address == w.who.Address && (e == nil || e.Err() == nil) {
			other.unwatched = nil
			return other, false
		}
	}
	t.byName[w.name()] = append(t.byName[w.name()], w)
	w.sent.Hold(w)
	t.size++
	if t.size < t.sweepAt {
		return w, false
	}
	t.sweepAt = 2 * t.size
	return w, true
}

// sweep unwatches for the watchers that have stopped, which protoactor does not do.
func (t *Outgoing) sweep() {
	for _, w := range t.all() {
		if _, alive := t.node.System.ProcessRegistry.GetLocal(w.watcher); !alive {
			t.Unwatch(w.who, t.node.System.NewLocalPID(w.watcher))
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweepAt = max(MinSweep, 2*t.size)
}

// take removes the watch, and reports whether it was still in the table.
func (t *Outgoing) take(w *watch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.byName[w.name()]
	for i, other := range list {
		if other != w {
			continue
		}
		w.sent.Release()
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

// tell ends the watch, and notifies the watcher.
func (t *Outgoing) tell(w *watch, why actor.TerminatedReason) {
	if !t.take(w) {
		return
	}
	for _, receipt := range w.unwatched {
		if e := endpoint.AcceptedBy(receipt); e != nil && e == endpoint.AcceptedBy(&w.sent) {
			return
		}
	}
	message := &actor.Terminated{Who: w.who, Why: why}
	if watcher, ok := t.node.System.ProcessRegistry.GetLocal(w.watcher); protoactor.IsPlainFuture(watcher) {
		watcher.SendSystemMessage(t.node.System.NewLocalPID(w.watcher), message)
	} else if ok {
		t.node.PostTo(watcher, w.watcher, message)
	}
}

// Unwatch removes the watch, under whichever address of the peer it was made, and notifies the peer.
func (t *Outgoing) Unwatch(who, watcher *actor.PID) {
	if watcher == nil {
		return
	}
	to, receipt := t.node.Endpoint(who.Address), new(outbound.Receipt)
	same := func(w *watch) bool {
		on := endpoint.AcceptedBy(&w.sent)
		if on == nil || to == nil {
			w.unwatched = append(w.unwatched[max(len(w.unwatched)-maxUnwatched, 0):], receipt)
		}
		return w.who.Address == who.Address || on != nil && on == to
	}
	if t.node.IsLocal(watcher.Address) {
		for _, w := range t.named(watchName{watcher.Id, who.Id}, same) {
			t.take(w)
		}
	}
	// If this fails, the peer is gone and there is nothing to unwatch.
	_ = t.node.Send(who, &actor.Unwatch{Watcher: t.node.Outward(watcher)}, receipt)
}

// maxUnwatched bounds watch.unwatched.
const maxUnwatched = 16

// Terminated handles a peer's report that one of its actors has stopped.
func (t *Outgoing) Terminated(from *endpoint.Endpoint, watcher string, m *actor.Terminated) {
	for _, w := range t.named(watchName{watcher, m.Who.GetId()}, func(w *watch) bool { return endpoint.AcceptedBy(&w.sent) == from }) {
		t.tell(w, m.Why)
	}
}

// Failed ends the watch whose Watch will not arrive. That had reached an endpoint, or still has its receipt.
func (t *Outgoing) Failed(watcher, watchee string, to *endpoint.Endpoint, receipt *outbound.Receipt) {
	sent := func(w *watch) bool { return endpoint.AcceptedBy(&w.sent) == to && (to != nil || &w.sent == receipt) }
	for _, w := range t.named(watchName{watcher, watchee}, sent) {
		t.tell(w, actor.TerminatedReason_AddressTerminated)
	}
}

// Forget removes a watch whose Watch has gone to a local actor after all, because the address is this node's.
func (t *Outgoing) Forget(watcher, watchee string, receipt *outbound.Receipt) {
	for _, w := range t.named(watchName{watcher, watchee}, func(w *watch) bool { return &w.sent == receipt }) {
		t.take(w)
	}
}

// Has reports whether there is a watch between two ids.
func (t *Outgoing) Has(watcher, watchee string) bool {
	return len(t.named(watchName{watcher, watchee}, func(*watch) bool { return true })) > 0
}

// Len returns the number of watches.
func (t *Outgoing) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.size
}

// named returns the watches of two ids that match.
func (t *Outgoing) named(name watchName, match func(*watch) bool) []*watch {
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

// Down sends Terminated to the watchers of a session that has ended.
func (t *Outgoing) Down(e *endpoint.Endpoint) {
	for _, w := range outbound.Holders[*watch](endpoint.PeerOf(e).Outbox()) {
		t.tell(w, actor.TerminatedReason_AddressTerminated)
	}
}

func (t *Outgoing) all() []*watch {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]*watch, 0, t.size)
	for _, list := range t.byName {
		all = append(all, list...)
	}
	return all
}
