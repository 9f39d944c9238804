package driver

import (
	"time"

	"railyard/endpoint/session"
	"railyard/internal/bridge/feature"
	"railyard/internal/bridge/sessionapi"
	"railyard/internal/steering/railset"
	"railyard/internal/steering/vitals"
	"railyard/rail"
	"railyard/wire"
)

func attach(now time.Duration, lane *session.Lane, g wire.Generation, user any, terms session.Terms) *session.Generation {
	terms.Unlocked, terms.ReportProbation = true, true
	return lane.AttachUnder(now, g, user, terms)
}

// AgreeOnAll stands for a handshake between two nodes that offer every feature.
func AgreeOnAll(s *session.Session) {
	s.ReportQuality() // as this release's endpoint does
	s.SetProtocol(feature.Protocol{Version: wire.Version, Features: feature.All()})
}

// Vitals returns the failure detector's input.
func (c *Conn) Vitals(now time.Duration, rails *railset.Snapshot) rail.Vitals {
	return vitals.Of(c.session, c.Gen, rails, now)
}

// Node is empty, because this release's sessions share nothing that steers them.
type Node struct{}

// Add does nothing.
func (*Node) Add(*session.Session) {}

// MarkBackground applies rma.Background.
func MarkBackground(s *session.Session, o *session.Op) { sessionapi.Of(s).MarkBackground(o) }

// SetSpeed does nothing, because this release ignores speeds.
func SetSpeed(*session.Terms, float64) {}
