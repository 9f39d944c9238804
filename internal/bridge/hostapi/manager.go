package hostapi

import (
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/mem"
	"railyard/wire"
)

// Manager is the *endpoint.Manager of a [Governor], as its node sees it. It is safe for concurrent use, and no method blocks.
type Manager interface {
	// Connected reports whether there is a session with the node at address.
	Connected(address string) bool
	// Dismiss ends the session with the node at address, and gives up the messages that wait for one. A peer that still responds first gets
	// up to wait for the open requests in both directions.
	Dismiss(address string, wait time.Duration)
	// Redial ends the backoff of the rails to the node at address, if it has a session in which none of them is responsive.
	Redial(address string)
	// SaidGoodbye reports whether that process at address has said goodbye, and has not connected since.
	SaidGoodbye(address string, process wire.NodeID) bool
	// Memory returns the tracker in which each put and get counts as a user of its local memory, from its start to its completion.
	Memory() *mem.Tracker
	// CancelOrphanedGets cancels the gets into some memory that were requested by message, and whose requester has stopped or restarted.
	CancelOrphanedGets(into *mem.Tracked)
	// AnnounceReady tells the peers that have a session that the [Starter] has become ready.
	AnnounceReady()
	// RefuseLatePuts applies the shutdown's phase to the puts of all peers. It reports whether the notification of a put that came in time
	// has yet to reach the host.
	RefuseLatePuts() (delivering bool)
	// Overloaded reports whether the node's goroutines have lately had to wait for a CPU.
	Overloaded() bool
	// WaitsForPeer reports whether any sender of the node waits for credit or a slow link, or an actor for a connection or a next process.
	// It takes the lock of every endpoint.
	WaitsForPeer() bool
}

// ManagerOf returns the node's view of m, which must be an *endpoint.Manager.
func ManagerOf(m outbound.Owner) Manager { return Views.Manager(m) }
