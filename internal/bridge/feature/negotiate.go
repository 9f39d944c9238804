package feature

import (
	"bytes"

	"railyard/wire"
)

// marker ends the nonce of a node that negotiates. The first release's proofs cover the nonces but not the offers, so only a mark inside
// the nonce can stop an attacker from passing a newer node off as that release. 24 random bytes remain.
const marker = "RYOFFER1"

// Protocol is a version and a feature set: a node's offer, or what two nodes agreed on.
type Protocol struct {
	Version  uint32
	Features Set
}

// Challenge writes the acceptor's offer into a challenge whose nonce has been drawn.
func (p Protocol) Challenge(c *wire.Challenge) {
	c.Version = 1
	if p.Features.Has(Negotiation) {
		c.Version = p.Version
		c.Features |= uint64(p.Features)
		mark(c.GetNonce())
	}
}

// MarkLeaving adds to a challenge that the acceptor is shutting down.
func (p Protocol) MarkLeaving(c *wire.Challenge) {
	if p.Features.Has(EarlyGoodbye) {
		c.Features |= uint64(leavingMark)
	}
}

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

// MarkStarting adds to a challenge that the acceptor's application is not ready.
func MarkStarting(c *wire.Challenge) { c.Features |= uint64(startingMark) }

// IsStarting reports whether a challenge has that mark.
func IsStarting(c *wire.Challenge) bool { return Set(c.GetFeatures()).Has(startingMark) }

// Hello writes the dialer's offer into a hello whose nonce has been drawn. It steps down to the acceptor's version. An acceptor that
// does not negotiate gets the hello of the first release.
func (p Protocol) Hello(c *wire.Challenge, h *wire.Hello) {
	h.Version = 1
	if p.Features.Has(Negotiation) && marked(c.GetNonce()) {
		h.Version = min(p.Version, c.GetVersion())
		h.Features |= uint64(p.Features)
		mark(h.GetNonce())
	}
}

// Negotiated reports whether both ends negotiate, so that the proofs must cover their offers.
func Negotiated(c *wire.Challenge, h *wire.Hello) bool {
	return marked(c.GetNonce()) && marked(h.GetNonce())
}

// Agree returns the result of a handshake. Offers that no proof covers are ignored.
func Agree(c *wire.Challenge, h *wire.Hello) Protocol {
	if !Negotiated(c, h) {
		return Protocol{Version: 1}
	}
	return Protocol{Version: h.GetVersion(), Features: Set(c.GetFeatures()&h.GetFeatures()) & All()}
}

func mark(nonce []byte) { copy(nonce[len(nonce)-len(marker):], marker) }

func marked(nonce []byte) bool { return bytes.HasSuffix(nonce, []byte(marker)) }
