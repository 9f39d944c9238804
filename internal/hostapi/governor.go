package hostapi

import (
	"time"

	"railyard/internal/outbound"
)

// Governor is a Host with a memory budget. Only such a host's endpoints offer feature.Budget and feature.Leaving. No method blocks.
type Governor interface {
	// MaxMemory returns the size of the budget.
	MaxMemory() uint64
	// JoinBudget returns the first window of a new endpoint. Host.EndpointDown follows, or LeaveBudget if the endpoint is discarded.
	JoinBudget(e outbound.Owner) (window uint64)
	LeaveBudget(e outbound.Owner)
	// AdmitsFixed reports whether a peer without feature.Budget may open a session.
	AdmitsFixed() bool
	// Demand passes on what the peer has said about its window. roundTrip is that of the unloaded path, or 0.
	Demand(e outbound.Owner, d outbound.Demand, roundTrip time.Duration)
	// WaitsOn reports whether a call or future of the host waits for the peer.
	WaitsOn(e outbound.Owner) bool
	// ForwardsTo reports whether the host has forwarded requests of other nodes to the peer.
	ForwardsTo(e outbound.Owner) bool
	// Serves reports whether the host may owe another node an answer.
	Serves() bool
	// ShutdownWait returns how long a shutdown waits for stuck actors.
	ShutdownWait() time.Duration
	// ControlActors lists the ids for which senders reserve credit; a trailing * matches any suffix.
	ControlActors() []string
}
