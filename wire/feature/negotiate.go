package feature

import "railyard/wire"

// Protocol is a version and a feature set: a node's offer, or what two nodes agreed on.
type Protocol struct {
	Version  uint32
	Features Set
}

// Challenge writes the acceptor's offer into a challenge.
func (p Protocol) Challenge(c *wire.Challenge) {
	c.Version = p.Version
	c.Features |= uint64(p.Features | releaseMark)
}

// MarkLeaving adds to a challenge that the acceptor is shutting down.
func MarkLeaving(c *wire.Challenge) { c.Features |= uint64(leavingMark) }

// IsLeaving reports whether a challenge has that mark.
func IsLeaving(c *wire.Challenge) bool { return Set(c.GetFeatures()).Has(leavingMark) }

// MarkFlushing adds to a challenge of a node that is shutting down that its flush makes progress.
func MarkFlushing(c *wire.Challenge) {
	if IsLeaving(c) {
		c.Features |= uint64(flushingMark)
	}
}

// IsFlushing reports whether a challenge has that mark.
func IsFlushing(c *wire.Challenge) bool { return Set(c.GetFeatures()).Has(flushingMark) }

// MarkSecret adds to a challenge that the acceptor admits only dialers that prove a secret.
func MarkSecret(c *wire.Challenge) { c.Features |= uint64(secretMark) }

// HasSecret reports whether a challenge has that mark.
func HasSecret(c *wire.Challenge) bool { return Set(c.GetFeatures()).Has(secretMark) }

// MarkStarting adds to a challenge that the acceptor's application is not ready.
func MarkStarting(c *wire.Challenge) { c.Features |= uint64(startingMark) }

// IsStarting reports whether a challenge has that mark.
func IsStarting(c *wire.Challenge) bool { return Set(c.GetFeatures()).Has(startingMark) }

// Hello writes the dialer's offer into a hello. It steps down to the acceptor's version.
func (p Protocol) Hello(c *wire.Challenge, h *wire.Hello) {
	h.Version = min(p.Version, c.GetVersion())
	h.Features |= uint64(p.Features | releaseMark)
}

// Agree returns the result of a handshake.
func Agree(c *wire.Challenge, h *wire.Hello) Protocol {
	return Protocol{Version: h.GetVersion(), Features: Set(c.GetFeatures()&h.GetFeatures()) & All()}
}

// Lacking returns why a peer with these bits in its handshake must be refused, or "". who names it.
func Lacking(who string, bits uint64) string {
	if !Set(bits).Has(releaseMark) {
		return who + " runs a release before v0.13.0: upgrade it to that one first"
	}
	if missing := Required() &^ Set(bits); missing != 0 {
		return who + " lacks required wire features: " + missing.String()
	}
	return ""
}
