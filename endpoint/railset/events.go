package railset

import (
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// Event is an input of [Set.Step]. This file declares all events.
type Event interface{ apply(s *Set) }

// Events from the owner.
type (
	// Tick says that Set.Deadline has come. An early or repeated one is harmless.
	Tick struct{}
	// Resurvey says that the node's addresses, routes, ARP cache or drains may have changed. Back lists the addresses that have returned.
	Resurvey struct{ Back []string }
	// LinkChanged says that a local NIC has gained or lost its carrier.
	LinkChanged struct{ *rail.LinkChanged }
)

// Events from the session.
type (
	// LanesChanged says that the view may differ from the previous one. It is also the first event of every set.
	LanesChanged struct{}
	// LaneUp records that a rail's connection has begun to take work. The owner sends LanesChanged afterwards.
	LaneUp struct{ Rail wire.RailID }
	// LaneFailed records why a rail's connection was fenced or fell silent. The owner sends LanesChanged afterwards.
	LaneFailed struct {
		Rail  wire.RailID
		Cause error
	}
	// MessageReceived carries what the peer's set has sent with a Send action.
	MessageReceived struct{ Message *wire.Devices }
)

// Events from handshakes. Before a handshake goes on, it waits for the survey that its event needs (Set.SurveyNeeded).
type (
	// Located says where the peer has answered. The opener starts its first rail there.
	Located struct {
		Address string
		Dial    paths.Dial
	}
	// Yielded says that both nodes opened a session at once, and that the peer's has won.
	Yielded struct{}
	// HelloReceived carries the opener's authentic hello. From is the connection's source address.
	HelloReceived struct {
		Hello    *wire.Hello
		From     string
		SameHost bool
	}
	// AnswerReceived carries the acceptor's authentic, positive answer to a hello.
	AnswerReceived struct {
		Hello    *wire.Hello
		Answer   *wire.Answer
		SameHost bool
	}
	// ConfirmReceived carries the path report of the opener's confirmation.
	ConfirmReceived struct{ Report []byte }
	// ProbeReceived carries the path report of a probe hello, which may have none.
	ProbeReceived struct{ Report []byte }
	// Accepted carries a connection that the peer has dialed. ListSerial is Snapshot.ListSerial at the start of its handshake.
	Accepted struct {
		Rail       wire.RailID
		Path       paths.Path
		ListSerial uint64
		Message    *rail.Accepted
	}
)

// Events from rail actors.
type (
	// RailJoined says that a rail has connected.
	RailJoined struct{ Rail wire.RailID }
	// RailBroke says that a dial or a connection has failed.
	RailBroke struct{ *rail.Broke }
	// RailGaveUp says that the supervision policy has stopped a rail.
	RailGaveUp struct{ *rail.GaveUp }
)

// Events that complete an action.
type (
	// RailStopped completes StopRail. It follows every other event from that rail's actor.
	RailStopped struct{ Rail wire.RailID }
	// Surveyed completes Survey. The set takes ownership of Topology, which is nil if the survey failed.
	Surveyed struct {
		Topology *paths.Topology
	}
	// Probed completes Probe. Identified says that the peer has named the address that answered, Behind.
	Probed struct {
		Path       paths.Path
		Result     paths.Result
		Identified bool
		Behind     string
	}
	// Searched completes FindOpener and Relocate. Found is set if the first rail should move. Final prevents another search.
	Searched struct {
		Found *Located
		Final bool
		// Answers says that the peer answers on the first rail's own path, and may accept a later handshake.
		Answers bool
	}
)
