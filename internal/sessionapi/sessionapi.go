// Package sessionapi declares the part of a session that only the library uses. Keeping it here leaves it out of the documentation and
// the compatibility promise of session.Session.
package sessionapi

// Session is what an orderly end needs of a *session.Session (docs/internals/protocol.md, rule 9). The session's owner calls
// it under its lock.
type Session interface {
	// HoldNewWork follows the peer's last call. Puts, gets and large messages that have begun go on. All others, and all later ones, are
	// never sent, and so fail with a known outcome when the session ends.
	HoldNewWork()
	// Finishing reports whether some of the work that had begun at HoldNewWork is still open.
	Finishing() bool
	// Transferring reports whether a put or get of this end is in flight, or waits only for the rails.
	Transferring() bool
	// Serving reports whether a get of the peer is being answered.
	Serving() bool
	// Arriving reports whether a payload of the peer has begun to arrive, and is not complete.
	Arriving() bool
	// Progress returns a number that changes whenever counted frames or their payloads arrive, or are acknowledged.
	Progress() uint64
}

// Core is a *session.Session, which this package cannot import.
type Core interface{ Closed() error }

// Of returns the library's view of a session. Package session sets it when it is initialized.
var Of func(Core) Session
