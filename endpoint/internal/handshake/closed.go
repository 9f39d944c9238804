package handshake

import "time"

// ClosedSessions remembers the sessions that have ended recently, for two reasons. A delayed first Hello must not reopen one, because the
// peer would continue with frame counts that this node has lost. And the refusal must be signed with the session's key, or the peer
// would not believe that the session is over.
//
// It is not safe for concurrent use.
type ClosedSessions struct {
	// Limit bounds the number of entries, and must be positive.
	Limit int
	// Retention is how long an entry is kept at least, within Limit. It should exceed the time that a handshake may take.
	Retention time.Duration

	list []closedSession // oldest first
}

type closedSession struct {
	id  SessionID
	key []byte
	at  time.Duration
}

// Add records the end of a session.
func (c *ClosedSessions) Add(now time.Duration, id SessionID, key []byte) {
	for len(c.list) > 0 && (now-c.list[0].at > c.Retention || len(c.list) >= c.Limit) {
		c.list = c.list[1:]
	}
	c.list = append(c.list, closedSession{id, key, now})
}

// Key returns the key of a session, if it is remembered.
func (c *ClosedSessions) Key(id SessionID) (key []byte, ok bool) {
	for i := range c.list {
		if c.list[i].id == id {
			return c.list[i].key, true
		}
	}
	return nil, false
}
