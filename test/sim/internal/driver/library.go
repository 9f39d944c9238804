package driver

import (
	"time"

	"railyard/endpoint/railset"
	"railyard/endpoint/session"
	"railyard/endpoint/session/share"
	"railyard/rail"
	"railyard/wire"
	"railyard/wire/feature"
)

// This file has the calls that an earlier release may spell differently. test/internal/earlier can replace it for a build with one.

func attach(now time.Duration, lane *session.Lane, g wire.Generation, user any, terms session.Terms) *session.Generation {
	return lane.AttachUnder(now, g, user, terms)
}

// AgreeOnAll stands for a handshake between two nodes that offer every feature.
func AgreeOnAll(s *session.Session) {
	s.SetProtocol(feature.Protocol{Version: wire.Version, Features: feature.All()})
}

// Vitals returns the failure detector's input. rails says which connections share their NICs, and may be nil if none do.
func (c *Conn) Vitals(now time.Duration, rails *railset.Snapshot) rail.Vitals {
	return railset.VitalsOf(c.session, c.Gen, rails, now)
}

// Node is what the sessions of one host share.
type Node struct{ host share.Host }

// Add must precede the session's first lane.
func (n *Node) Add(s *session.Session) { s.UseHost(&n.host) }

// MarkBackground applies rma.Background.
func MarkBackground(_ *session.Session, o *session.Op) { o.Background = true }

// SetSpeed states the bytes per second of a connection's local NIC.
func SetSpeed(terms *session.Terms, speed float64) { terms.Speed = uint64(speed) }
