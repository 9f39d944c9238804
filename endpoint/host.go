package endpoint

import (
	"context"
	"sync/atomic"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/wire"
)

// Host is the layer above the endpoints, which delivers and encodes messages. Package actors implements it. Only Decode and
// AwaitReplies may block.
type Host interface {
	// Deliver passes messages that arrived together to local actors, in order. It is called from a connection's reader without any lock,
	// and must not block. Several readers of one endpoint may call it concurrently, for different targets. Unless a message is Owned, its
	// slices are valid only during the call. The Host returns each message's cost and each credit mark. If Deliver panics, the rest of
	// the batch is lost.
	Deliver(from *Endpoint, batch []session.Delivery)
	// Marshal encodes the message of an rma.Notify option, for an actor at the peer.
	Marshal(pid rma.PID, message any) (*outbound.Message, error)
	// Undelivered reports an outgoing message that is not known to have arrived and will not be sent again. to is nil if no endpoint ever
	// took it.
	Undelivered(to *Endpoint, m *outbound.Accepted, err error)
	// EndpointUp is called when a peer's first rail is up. EndpointDown is called once, when the endpoint has ended.
	EndpointUp(e *Endpoint)
	EndpointDown(e *Endpoint, cause error)

	// SlowToDecode is that of session.DecodeQueueOwner. It is called with an endpoint's lock.
	SlowToDecode(typeName string, payload []byte, concurrent bool) bool
	// MemoryWanted returns nil if such a message for a target may be decoded now. Otherwise it returns a channel that is closed when it is
	// time to ask again, which is within a second.
	MemoryWanted(target string) <-chan struct{}
	// Decode decodes such a message of the peer, and returns a function that does the rest of DeliverHeld. The caller may drop that if
	// the session has ended. Decode does not panic, but it may never return.
	Decode(from *Endpoint, d *session.Delivery, waited time.Duration, beforeShutdown bool) (deliver func())
	// DeliverHeld is Deliver for a decode queue. beforeShutdown says that the decode queue began before the node's shutdown did.
	DeliverHeld(from *Endpoint, batch []session.Delivery, beforeShutdown bool)

	// JoinBudget returns the first window of a new endpoint. EndpointDown follows, or LeaveBudget if the endpoint is discarded.
	JoinBudget(e *Endpoint) (window uint64)
	LeaveBudget(e *Endpoint)
	// Demand passes on what the peer has said about its window. roundTrip is that of the unloaded path, or 0.
	Demand(e *Endpoint, d wire.Demand, roundTrip time.Duration)

	// Ready reports whether peers may connect. Once true, it stays so.
	Ready() bool
	// AwaitsReply reports whether a call or future of the host's start waits for another node.
	AwaitsReply() bool

	// WaitsOn reports whether a call or future of the host waits for the peer.
	WaitsOn(e *Endpoint) bool
	// AwaitReplies waits until WaitsOn is false, or ctx ends.
	AwaitReplies(ctx context.Context, e *Endpoint)
	// WatchRequests has changed called whenever one of the calls and futures that are open now changes or ends. It must not block.
	WatchRequests(changed func())
	// CalledPeers returns all peers for which WaitsOn is true.
	CalledPeers() map[*Endpoint]bool
	// ForwardsTo reports whether the host has forwarded requests of other nodes to the peer.
	ForwardsTo(e *Endpoint) bool
	// Serves reports whether the host may owe another node an answer.
	Serves() bool
	// OutlastsActors reports whether a target still takes notifications in shutdown.StoppingActors. It is called with an endpoint's lock.
	OutlastsActors(target string) bool
	// Pending returns how a shutdown treats a message that is still pending. It may be called with an endpoint's lock held.
	Pending(Letter) Pending
}

// Notes is where a Host caches what it has looked up for a name that a peer uses often: the actor, or the message type. It is safe for
// concurrent use.
type Notes struct{ Target, Type atomic.Value }

// NotesOf returns the Notes of a name, or nil if the session does not cache that name.
func NotesOf(n *session.Name) *Notes {
	notes, _ := n.Value.(*Notes)
	return notes
}
