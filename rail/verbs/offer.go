//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// This file is the owner's side of offers. The answer to a get is memory of a region. If the region can be exposed, the owner sends its
// address and key instead, and the peer's HCA reads it. A read after a revoke names a key or address that no longer exists.

// leastOffer is the smallest buffer that is offered, in bytes. Sending less is faster than the extra round trip.
const leastOffer = 16 << 10

// offered is a buffer of a plan that the peer reads by itself, and its position in the plan.
type offered struct {
	offer
	at int
}

// copiedAnswer is a buffer of a plan that answers a get, but has to be sent.
type copiedAnswer struct {
	at, length int
	reason     copyReason
}

// offers divides the plan's answers into those that the peer can read and those that are sent. The latter are valid until the next call.
func (c *Conn) offers() (list []offered, copied []copiedAnswer) {
	at, buf := 0, 0
	c.copied = c.copied[:0]
	for _, pin := range c.plan.Pins {
		for ; buf < pin.Index; buf++ {
			at += len(c.plan.Bufs[buf])
		}
		b := c.plan.Bufs[buf]
		for done := 0; done < len(b); {
			o, reason := c.offerOf(pin.Region, b[done:])
			if o.length == 0 {
				c.copied = append(c.copied, copiedAnswer{at + done, len(b) - done, reason})
				break
			}
			list = append(list, offered{o, at + done})
			done += int(o.length)
		}
	}
	return list, c.copied
}

// offerOf returns the offer for as much of b as one key covers, or an empty one and the reason if the peer cannot read b now.
func (c *Conn) offerOf(region *rma.Region, b []byte) (offer, copyReason) {
	whole, part := mem.Of(region.Bytes()), mem.Of(b)
	switch {
	case len(b) < leastOffer:
		return offer{}, copySmall
	case !whole.Contains(part) || remoteAccess(region)&RemoteRead == 0: // zeros in place of a revoked region
		return offer{}, copyUnregistered
	case c.out.wired.Load() && !c.peerReads.Load():
		return offer{}, copyUnsupported
	}
	e, _, err := c.exposeNow(region)
	if err != nil {
		return offer{}, reasonOf(err)
	}
	address := e.Address + uint64(part.Start-whole.Start)
	piece := e.pieces.At(address)
	return offer{address: address, key: piece.Key, length: uint32(min(uint64(len(b)), piece.End()-address))}, 0
}

// reasonOf classifies the error with which a region was not registered or exposed.
func reasonOf(err error) copyReason {
	switch {
	case errors.Is(err, errNoWindow):
		return copyNoWindow
	case errors.Is(err, errNotYet), errors.Is(err, ErrClosed):
		return copyRegistering
	case errors.Is(err, errors.ErrUnsupported):
		return copyUnsupported
	case errors.Is(err, rma.ErrRevoked):
		return copyUnregistered
	}
	return copyRegistrationFailed
}

// countAnswers counts the answers to gets that were copied into the first n bytes of the plan.
func (c *Conn) countAnswers(copied []copiedAnswer, n int) {
	for _, a := range copied {
		c.kind.counters.copied.add(a.reason, min(max(n-a.at, 0), a.length))
	}
	for i := range c.plan.Sums {
		if size := len(c.plan.Sums[i].Source); size > 0 {
			c.kind.counters.copied.add(copyChecksums, size)
		}
	}
}
