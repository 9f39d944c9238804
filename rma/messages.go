package rma

import (
	"errors"
	"fmt"
)

// Messages that an actor sends with Request to an endpoint's PID, to run operations without blocking. They never leave the
// process. Each Put, Get and Flush gets exactly one Done with its ID, which must be unique among the sender's pending operations
// (ErrDuplicateID). That also holds after the endpoint has ended.
//
// An operation runs to its end even if the actor stops or is restarted, or the sender is a future that times out. The Done for a stopped
// actor is a dead letter, and a restarted one gets Orphaned instead. Only a get into a pool's buffer that has ended too is canceled.
// Once the actor has stopped, the endpoint's Flush is the way to learn when an operation's slice may be reused. A pool reuses a buffer
// only after the operations on it have ended. A Done is delivered even if the actor's mailbox is full.
type (
	// Put writes Data at Offset in the region of Key. Do not modify Data before Done.
	Put struct {
		ID      uint64
		Key     Key
		Offset  uint64
		Data    []byte
		Options []Option
	}
	// Get reads into Dst from Offset in the region of Key. Do not use Dst before Done.
	Get struct {
		ID      uint64
		Key     Key
		Offset  uint64
		Dst     []byte
		Options []Option
	}
	// Cancel cancels the sender's operation with that ID, if it is still pending. The only reply is the operation's Done.
	// It also reaches an operation from before a restart, until the ID is used again.
	Cancel struct{ ID uint64 }
	// Flush completes when all earlier operations and messages to the peer have completed.
	Flush struct{ ID uint64 }
	// Done reports a completed operation. Err is as for [Op.Err].
	Done struct {
		ID  uint64
		Err error
	}
	// Orphaned replaces the Done of an operation that the actor requested before it was restarted. Err is the operation's result, and
	// its buffer is free. The new incarnation may use the same ID at once, and never mistakes this result for its own.
	Orphaned struct {
		ID  uint64
		Err error
	}
)

// ErrDuplicateID means that the sender already has a pending operation with that ID at the endpoint. Nothing was started.
var ErrDuplicateID = errors.New("operation ID is already in use")

// String omits the data, since dead letters are logged.
func (m Put) String() string {
	return fmt.Sprintf("put(id %d, %d bytes to offset %d of %s)",
		m.ID, len(m.Data), m.Offset, m.Key)
}

// String leaves the buffer out.
func (m Get) String() string {
	return fmt.Sprintf("get(id %d, %d bytes from offset %d of %s)",
		m.ID, len(m.Dst), m.Offset, m.Key)
}

// Format writes String whatever the verb.
func (m Put) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(m.String())) }

// Format writes String whatever the verb.
func (m Get) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(m.String())) }
