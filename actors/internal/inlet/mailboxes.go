package inlet

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// Unhandled is what one process has yet to do with the one-way messages of peers.
type Unhandled struct {
	// Actor is the process's id.
	Actor string

	inlet *Inlet
	last  int64 // Inlet.taken, after the last of those messages
}

// Progress holds how far each process that has messages from peers had got at some time.
type Progress map[*Inlet]progress

type progress struct {
	processed int64
	at        protoactor.Position // which local messages move too
}

// progress is called with the lock held.
func (l *Inlet) progress() progress { return progress{l.processed(), l.to.position()} }

// Progress takes note of that now.
func (t *Table) Progress() Progress {
	p := make(Progress)
	for _, l := range t.holding() {
		l.mu.Lock()
		if l.to != nil {
			p[l] = l.progress()
		}
		l.mu.Unlock()
	}
	return p
}

// Unhandled returns the processes that may have one-way messages of peers left. No more may arrive.
func (t *Table) Unhandled() (list []Unhandled) {
	t.poll()
	for _, l := range t.holding() {
		l.mu.Lock()
		if l.to != nil {
			if peers, behind := l.origins.oneWay(int(l.taken - l.processed())); len(peers) > 0 {
				list = append(list, Unhandled{l.to.id, l, l.taken - int64(behind)})
			}
		}
		l.mu.Unlock()
	}
	return list
}

// Poll brings the results of the methods of Unhandled up to date.
func (t *Table) Poll() { t.poll() }

// Remaining returns an upper bound of the messages up to the last one-way message, including one that is being handled.
func (u Unhandled) Remaining() int {
	l := u.inlet
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return 0
	}
	n := int(u.last - l.processed())
	if n <= 0 || l.taken > l.placed.Load() || l.to.actor == nil {
		return n
	}
	// That counts local messages too, which may all be behind those of peers.
	remote := func(message any) bool {
		_, ok := l.origins.sender(message)
		return ok
	}
	switch box := l.to.Inbox(); {
	case box != nil && l.to.prompt && protoactor.SendsPlainly(l.table.node.System.Root):
		return min(n, box.remoteLeft())
	case l.to.box.MayHold(remote):
		return n
	case l.to.box.MayBeHandling(remote):
		return 1
	}
	return 0
}

// Moved reports whether the process has got further than p says, or is not in it, and updates p.
func (u Unhandled) Moved(p Progress) bool {
	l := u.inlet
	l.mu.Lock()
	defer l.mu.Unlock()
	before, known := p[l]
	if l.to == nil {
		return true
	}
	now := l.progress()
	now.processed = max(now.processed, before.processed)
	p[l] = now
	return !known || now != before
}

// Abandon returns the peers of the remaining one-way messages, oldest first, and whether only such messages remain. The caller reports
// them, so their actor's stop does not.
func (u Unhandled) Abandon() (peers []string, only bool) {
	l, remaining := u.inlet, max(u.Remaining(), 0)
	l.mu.Lock()
	defer l.mu.Unlock()
	peers, _ = l.origins.oneWay(remaining + int(l.taken-u.last))
	l.origins = origins{}
	return peers, len(peers) == remaining
}

// OriginsOf returns those of an actor's messages, or nil if no peer has lately sent it any.
func (t *Table) OriginsOf(id string, p *actor.ActorProcess) local.Origins {
	t.mu.Lock()
	l := t.byID[id]
	t.mu.Unlock()
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil || l.to.actor != p {
		return nil
	}
	return l
}
