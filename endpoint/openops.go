package endpoint

import "railyard/endpoint/session"

// openOps lists the operations that the session has not completed, oldest first, so that they can be failed if the session panics.
//
// It is a ring indexed by Op.Place, so a removal touches no other record. With many open operations, each record that a map or a linked
// list touched would be a cache miss.
//
// Owner: Endpoint.mu.
// Invariant: an open operation is in ring[Place%len(ring)], and its Place is one of the span numbers from first on. Those wrap around.
// The slots of completed operations are nil.
type openOps struct {
	ring        []*session.Op // its length is 0 or a power of two
	first, span uint32
	count       int
}

const minOpenRing = 64

func (l *openOps) at(place uint32) **session.Op { return &l.ring[place&uint32(len(l.ring)-1)] }

func (l *openOps) add(r *session.Op) {
	if int(l.span) == len(l.ring) {
		l.makeRoom()
	}
	l.put(r)
	l.count++
}

func (l *openOps) put(r *session.Op) {
	r.Place = l.first + l.span
	*l.at(r.Place) = r
	l.span++
}

// makeRoom doubles a full ring, or compacts it if at least half of its slots are nil.
func (l *openOps) makeRoom() {
	old := *l
	if l.count > len(l.ring)/2 || len(l.ring) == 0 {
		l.ring = make([]*session.Op, max(2*len(l.ring), minOpenRing))
		for i := range l.span {
			*l.at(l.first + i) = *old.at(l.first + i)
		}
		return
	}
	l.span = 0
	for i := range old.span {
		at := l.at(l.first + i)
		if r := *at; r != nil {
			*at = nil
			l.put(r)
		}
	}
}

func (l *openOps) remove(r *session.Op) {
	if l.count == 0 || *l.at(r.Place) != r {
		return
	}
	*l.at(r.Place) = nil
	l.count--
	for l.span > 0 && *l.at(l.first) == nil {
		l.first++
		l.span--
	}
	if l.count == 0 && len(l.ring) > maxFreeRecords {
		l.ring = nil
	}
}

// take empties the list, and returns its operations, oldest first.
func (l *openOps) take() (all []*operation) {
	for i := range l.span {
		if r := *l.at(l.first + i); r != nil {
			all = append(all, r.User.(*operation))
		}
	}
	*l = openOps{first: l.first}
	return all
}
