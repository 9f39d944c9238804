package driver

import (
	"time"

	"railyard/endpoint/railset"
	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/wire"
	"railyard/wire/feature"
)

// This file has what the last release spells differently. test/internal/earlier replaces it for a build with that release.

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
