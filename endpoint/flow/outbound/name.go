package outbound

import (
	"time"

	"railyard/endpoint/session"
)

// Name is an actor's id, a sender or a message type, with the cache that saves looking it up for each message.
type Name struct {
	S     string
	Cache *NameCache
}

// NewName returns a name with a cache of its own.
func NewName(s string) Name { return Name{S: s, Cache: new(NameCache)} }

// NewNameOnce is NewName for a name that is not worth interning; see NameCache.Once.
func NewNameOnce(s string) Name { return Name{S: s, Cache: &NameCache{Once: true}} }

// NameCache is what one name needs to remember between messages to one address. The zero value is ready for use.
//
// Owner: the lock of the outbox that the address leads to.
type NameCache struct {
	// Once marks a name that will hardly be used again, such as a future's. It is never interned, and gets no credit marks.
	Once bool

	table *session.Identity // the name table that the other fields refer to; a pointer to the session would keep that in memory
	name  *session.Name
	uses  int           // counted up to internAfter
	since time.Duration // the first use
	// unmarked is how many bytes were sent to this target since its last credit mark.
	unmarked uint64
	// unchecked is the growth of its messages since its last checkpoint; see growth.go.
	unchecked uint64
}

// A name is interned (sent as a number) only after internAfter uses, which cost about as much as interning it: the session's table is
// bounded, and a node may send a message each to any number of actors. Every bytesPerUse bytes of payload count as one more use. Both
// nodes keep an interned name, so after the first fewNames it must also have been in use for internAge, which an actor that serves one
// request is not.
const (
	internAfter = 4
	bytesPerUse = 1 << 10
	fewNames    = 256
	internAge   = time.Second
)

// bind resets the cache if it was filled for another session, or for a name table that the session has since discarded.
func (c *NameCache) bind(s *session.Session) {
	if table := s.Identity(); c.table != table {
		c.table, c.name, c.uses, c.unmarked = table, nil, 0, 0
	}
}

// settled reports whether the cache has the name's final record for that table.
func (c *NameCache) settled(table *session.Identity) bool {
	return c != nil && c.table == table && c.uses == internAfter
}

// resolve returns the session's record of the name, for a message of size bytes. It returns nil for the zero Name.
func (n *Name) resolve(now time.Duration, o *Outbox, size int) *session.Name {
	c := n.Cache
	if c == nil {
		return nil
	}
	c.bind(o.s)
	if c.uses < internAfter && !c.Once {
		if c.uses == 0 {
			c.since = now
		}
		c.uses = min(c.uses+1+size/bytesPerUse, internAfter)
		if o.interned >= fewNames && now-c.since < internAge {
			c.uses = min(c.uses, internAfter-1)
		}
		if c.uses == internAfter {
			c.name = o.s.Intern(n.S)
			o.interned++
		}
	}
	if c.name == nil {
		c.name = session.Inline(n.S)
	}
	return c.name
}
