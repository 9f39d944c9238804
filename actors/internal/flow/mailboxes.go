package flow

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor/local"
)

// Unhandled is what one process has yet to do with the one-way messages of peers.
type Unhandled struct {
	// Actor is the process's id.
	Actor string

	inlet *Inlet
	last  int64 // Inlet.taken, after the last of those messages
}

// Progress holds how many messages each process that has any from peers had processed at some time.
type Progress map[*Inlet]int64

// Progress takes note of that now.
func (t *Table) Progress() Progress {
	p := make(Progress)
	for _, l := range t.holding() {
		l.mu.Lock()
		if l.to != nil {
			p[l] = l.processed()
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
func (u Unhandled) Remaining() int { return u.inlet.remainingUpTo(u.last) }

// Moved reports whether the process has got further than p says, or is not in it, and updates p.
func (u Unhandled) Moved(p Progress) bool {
	before, known := p[u.inlet]
	now := u.last - int64(u.Remaining())
	p[u.inlet] = max(before, now)
	return !known || now > before
}

// Abandon returns the peers of the remaining one-way messages, oldest first. The caller reports them, so their actor's stop does not.
func (u Unhandled) Abandon() (peers []string) {
	l := u.inlet
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to != nil {
		peers, _ = l.origins.oneWay(int(l.taken - l.processed()))
		l.origins = origins{}
	}
	return peers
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
