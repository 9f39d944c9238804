package railset

import (
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// Action is an output of [Set.Step]: one of the types that this file declares.
type Action interface{ isAction() }

// Actions on rail actors.
type (
	// StartRail spawns the actor of a new rail. Kind names the transport with which it dials, and is empty at the acceptor.
	StartRail struct {
		Rail                wire.RailID
		Local, Remote, Kind string
	}
	// StopRail announces that a rail has been removed and stops its actor. RailStopped must follow.
	StopRail struct {
		Rail          wire.RailID
		Local, Remote string
		Cause         error
	}
	// AbandonRail stops the actor of a rail that never belonged to an agreed session. Its number is free at once.
	AbandonRail struct{ Rail wire.RailID }
	// Tell sends a message of package rail to a rail's actor.
	Tell struct {
		Rail    wire.RailID
		Message any
	}
	// Discard closes an accepted connection that no rail takes. The peer dials again.
	Discard struct{ Accepted }
)

// LaneAction is an action on the session. The owner calls Apply under the session's lock.
type LaneAction interface {
	Action
	Apply(now time.Duration, s *session.Session)
}

// The lane actions.
type (
	// SetUse sets what the session may send on a rail.
	SetUse struct {
		Rail wire.RailID
		Use  session.Use
	}
	// Fence ends a rail's connections with generations below Below. What they carried moves to other rails.
	Fence struct {
		Rail  wire.RailID
		Below wire.Generation
		Cause error
	}
	// ResetLane discards what was measured on a rail's earlier connections, because the next one takes another route.
	ResetLane struct{ Rail wire.RailID }
)

// Apply implements LaneAction.
func (a SetUse) Apply(now time.Duration, s *session.Session) {
	if lane := s.Lane(a.Rail); lane.Use() != a.Use {
		lane.SetUse(now, a.Use)
	}
}

// Apply implements LaneAction.
func (a Fence) Apply(now time.Duration, s *session.Session) {
	s.Lane(a.Rail).FenceOlder(now, a.Below, a.Cause)
}

// Apply implements LaneAction.
func (a ResetLane) Apply(_ time.Duration, s *session.Session) {
	if lane := s.Lane(a.Rail); lane.Current() != nil {
		lane.Reset()
	}
}

// Actions on the network. All but Send may block, so the owner runs them in the background.
type (
	// Send sends a message to the peer's set through the session, which delivers it once whichever rails fail.
	Send struct{ Message *wire.Devices }
	// Survey asks for the current topology: the result of its Topology method, completed with this host's routes. Surveyed must follow.
	Survey struct {
		// Advertised is the peer's half, as the peer describes it.
		Advertised paths.Host
		// Pin says that the peer can dial listeners that are bound to a NIC.
		Pin bool

		peer             string
		opener, sameHost bool
		entry            entry
		translations     paths.Translations
	}
	// Probe finds out whether the peer answers on a path and, with Identify, at which of its addresses. Probed must follow.
	Probe struct {
		Path     paths.Path
		Dial     paths.Dial
		Identify bool
	}
	// FindOpener sends Snapshot.ProbeReport to a silent opener until it is heard again. Searched must follow.
	FindOpener struct{}
	// Relocate looks for another way to a peer whose first handshake at Remote fails. Searched must follow.
	Relocate struct {
		Remote string
		Tried  paths.Dial
	}
	// WatchForExit says that no rail is heard, so the peer may have exited, and its addresses moved. It is repeated while that lasts.
	WatchForExit struct{}
)

// Actions that end the endpoint.
type (
	// OutageExpired says that no rail has been heard for Config.OutageLimit. LastFailure may be nil.
	OutageExpired struct{ LastFailure error }
	// AllGivenUp says that the supervision policy has stopped every rail.
	AllGivenUp struct{ LastFailure error }
)

// Actions that inform the operator.
type (
	// Warn logs and publishes a problem with the hosts' settings. Each is reported once. At is zero unless it concerns one address or pair.
	Warn struct {
		Summary string
		At      paths.Pair
		Cause   error
	}
	// LogError logs a problem that the peer can cause repeatedly, so the owner limits its rate.
	LogError struct {
		Summary string
		Err     error
	}
	// AnnounceRedial logs and publishes that a slow connection is being replaced.
	AnnounceRedial struct{ Event rail.Event }
)

func (StartRail) isAction()      {}
func (StopRail) isAction()       {}
func (AbandonRail) isAction()    {}
func (Tell) isAction()           {}
func (Discard) isAction()        {}
func (SetUse) isAction()         {}
func (Fence) isAction()          {}
func (ResetLane) isAction()      {}
func (Send) isAction()           {}
func (Survey) isAction()         {}
func (Probe) isAction()          {}
func (FindOpener) isAction()     {}
func (Relocate) isAction()       {}
func (WatchForExit) isAction()   {}
func (OutageExpired) isAction()  {}
func (AllGivenUp) isAction()     {}
func (Warn) isAction()           {}
func (LogError) isAction()       {}
func (AnnounceRedial) isAction() {}
