package snapshot

import "time"

// Actors lists the actors that are in trouble. Each list has the worst few, however many actors there are.
type Actors struct {
	// Backlogged counts the actors that have a backlog. Backlogs has the five oldest and the five longest, oldest first.
	Backlogged int       `json:"backlogged"`
	Backlogs   []Backlog `json:"backlogs"`
	// Lost counts the lost messages since the node started, by cause. Losses has up to ten of the last ten minutes: first those of the
	// last minute, and then by count.
	Lost   map[LossCause]uint64 `json:"lost"`
	Losses []Loss               `json:"losses"`
	// Restarted counts how often a supervisor has restarted an actor of the application. Restarts is limited and ordered like Losses.
	Restarted uint64    `json:"restarted"`
	Restarts  []Restart `json:"restarts"`
	// Shed counts the calls that actors with actors.ShedAfter have refused. Overloads is limited and ordered like Losses.
	Shed      uint64     `json:"shed,omitempty"`
	Overloads []Overload `json:"overloads,omitempty"`
}

// Backlog is what one local actor has yet to process. Only actors that have unprocessed messages from other nodes are reported.
type Backlog struct {
	Actor string `json:"actor"`
	// Messages includes the one in Receive, and those from local senders. Bytes is the memory of those from other nodes.
	Messages int    `json:"messages"`
	Bytes    uint64 `json:"bytes"`
	// Age is how long the oldest message from another node has been here, at least. Backlogs are sampled about twice a second.
	Age time.Duration `json:"age_ns"`
	// ArrivalRate and ProcessingRate are messages from other nodes per second, over the last five to ten seconds of the backlog.
	ArrivalRate    float64 `json:"arrived_per_s"`
	ProcessingRate float64 `json:"processed_per_s"`
	// Peers counts the peers that have messages in the backlog. Senders has the three with the most, in that order.
	Peers   int      `json:"peers"`
	Senders []Sender `json:"senders"`
}

// Sender is one peer's part of a backlog.
type Sender struct {
	Peer     string `json:"peer"` // its address
	Messages int    `json:"messages"`
	Bytes    uint64 `json:"bytes"`
}

// Loss counts the messages between this node and one peer that did not reach one actor, for one cause. The request of a call or future
// counts only if it is refused. Otherwise the error is its caller's to handle.
type Loss struct {
	// Actor is the id of the target, or "(replies)" for the replies to all calls and futures.
	Actor string `json:"actor"`
	// Peer is the sender's address if Inbound is set, and otherwise the target's.
	Peer    string    `json:"peer"`
	Inbound bool      `json:"inbound"`
	Cause   LossCause `json:"cause"`
	Count   uint64    `json:"count"`
	// Last is the time of the latest loss. Error is the text of a recent one, if it has any.
	Last  time.Time `json:"last"`
	Error string    `json:"error,omitempty"`
}

// LossCause says why messages were lost. Later releases may add values.
type LossCause string

// The causes of lost messages.
const (
	// LostNoCredit means that the sender found no credit in time, because the target or its node is too slow.
	LostNoCredit LossCause = "no_credit"
	// LostUnreachable means that no session with the target's node could be opened.
	LostUnreachable LossCause = "unreachable"
	// LostSessionEnded means that the session, or this node, ended before the peer had confirmed the message. It may have arrived.
	LostSessionEnded LossCause = "session_ended"
	// LostInvalid means that the message could not be encoded, or is too large.
	LostInvalid LossCause = "invalid"
	// LostRefused means that the target's node could not decode the message, or does not allow it. Both nodes count it.
	LostRefused LossCause = "refused"
	// LostNoActor means that the message arrived for an actor that does not exist.
	LostNoActor LossCause = "no_actor"
	// LostMailboxFull means that the message arrived for a full mailbox that drops messages.
	LostMailboxFull LossCause = "mailbox_full"
)

// Restart counts the restarts of one local actor.
type Restart struct {
	Actor string `json:"actor"`
	Count uint64 `json:"count"`
	// Last is the time of the latest restart, and Reason the value of a recent panic.
	Last   time.Time `json:"last"`
	Reason string    `json:"reason"`
}

// Overload counts the calls that one local actor has refused, because they had waited too long.
type Overload struct {
	Actor string `json:"actor"`
	Count uint64 `json:"count"`
	// Last is the time of the latest refusal.
	Last time.Time `json:"last"`
}

// Problem is something that needs an operator's attention now.
type Problem struct {
	// Kind is "peer", "rail", "certificate", "loss", "backlog", "memory", "overload", "shed", "restart", "call", "cluster",
	// "member", "drain", "store", "failing" or "unanswered". Later releases may add values.
	Kind string `json:"kind"`
	// Critical means that a peer or the store is cut off or messages are being lost, and not only that something is slow or at risk.
	Critical bool `json:"critical"`
	// Text is a sentence for people. Its wording may change.
	Text string `json:"text"`
}
