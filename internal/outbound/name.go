package outbound

import "railyard/endpoint/session"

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
	uses  int // counted up to internAfter
	// unmarked is how many bytes were sent to this target since its last credit mark.
	unmarked uint64
}

// A name is interned (sent as a number) only after internAfter uses, because the session's table is bounded and a node may send a few
// messages each to any number of actors. Every bytesPerUse bytes of payload count as one more use.
const (
	internAfter = 16
	bytesPerUse = 1 << 10
)

// bind resets the cache if it was filled for another session, or for a name table that the session has since discarded.
func (c *NameCache) bind(s *session.Session) {
	if table := s.Identity(); c.table != table {
		c.table, c.name, c.uses, c.unmarked = table, nil, 0, 0
	}
}

// resolve returns the session's record of the name, for a message of size bytes. It returns nil for the zero Name.
func (n *Name) resolve(s *session.Session, size int) *session.Name {
	c := n.Cache
	if c == nil {
		return nil
	}
	c.bind(s)
	if c.uses < internAfter && !c.Once {
		c.uses += 1 + size/bytesPerUse
		if c.uses >= internAfter {
			c.name = s.Intern(n.S)
		}
	}
	if c.name == nil {
		c.name = session.Inline(n.S)
	}
	return c.name
}
