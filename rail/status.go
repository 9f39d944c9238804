package rail

import (
	"fmt"
	"time"

	"railyard/wire"
)

// State is a stage of a rail's life cycle; see the package documentation.
type State uint8

const (
	// Connecting means that the rail has never been up.
	Connecting State = iota
	// Up means that the rail is healthy.
	Up
	// Suspect means that the rail timed out. It gets no new traffic until it responds.
	Suspect
	// Down means that the connection failed, and its traffic has moved to other rails.
	Down
	// Probation means that the rail has reconnected, and does not yet get its full share of traffic.
	Probation
)

// String returns the state's name in lower case.
func (s State) String() string {
	switch s {
	case Connecting:
		return "connecting"
	case Up:
		return "up"
	case Suspect:
		return "suspect"
	case Down:
		return "down"
	case Probation:
		return "probation"
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

// MarshalText returns the same text as String.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText parses the output of MarshalText.
func (s *State) UnmarshalText(text []byte) error {
	for state := Connecting; state <= Probation; state++ {
		if string(text) == state.String() {
			*s = state
			return nil
		}
	}
	return fmt.Errorf("rail: unknown state %q", text)
}

// Degradation is the reason why traffic avoids a rail that works. It is empty for a sound rail.
type Degradation string

const (
	// Lossy means that the rail loses so many packets that another delivers far sooner.
	Lossy Degradation = "lossy"
	// Slow means that the rail delivers a small fraction of another's rate.
	Slow Degradation = "slow"
)

// Status is a snapshot of one rail.
type Status struct {
	// Local and Remote are the rail's two ends. Reason explains a state other than Up.
	Local, Remote, Reason string
	State                 State
	// Generation identifies the latest connection. BytesInFlight are sent and not yet acknowledged.
	Generation, BytesInFlight uint64
	// Rate is the estimated capacity in bytes per second.
	Rate      float64
	RoundTrip time.Duration

	// ID numbers the rail in its session, Kind names its transport, Peer the node at the other end.
	ID   wire.RailID
	Kind string
	Peer string
	// Weight is the fraction of its normal traffic share that the rail gets, from 0 to 1. It is below 1 in probation.
	Weight float64
	// BytesOut and BytesIn count the rail's traffic in this session, including headers and retransmissions.
	BytesOut, BytesIn uint64
	// Checksums reports whether the latest connection uses frame checksums.
	Checksums bool
	// Restarts counts the connections lost so far.
	Restarts uint64
	// Since is how long the rail has been in State.
	Since time.Duration

	// Role is the more restrictive of the roles at the rail's two ends.
	Role Role
	// Drained reports whether a NIC of the rail is drained, at either end.
	Drained bool
	// OutOfService reports whether the rail is not expected to be up: it is drained, or its role keeps it disconnected.
	OutOfService bool

	// Loss is the recent fraction of this node's packets that the rail has lost. It is 0 if the transport is no LossCounter.
	Loss float64
	// Degraded is set while the rail is far worse than another, and DegradedReason then gives the figures.
	Degraded       Degradation
	DegradedReason string
}
