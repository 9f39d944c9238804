//go:build linux && amd64 && !noverbs

package verbs

import (
	"railyard/internal/mem"
	"railyard/rma"
)

// This file: the owner's half of offers. An answer to a get names memory of a region; once the region is exposed, the peer's HCA reads
// that memory by itself, and nothing is copied here. A read that comes after a revoke names an address that no longer exists.

// leastOffer is the smallest buffer that is offered, in bytes. Less is sent sooner than asked for.
const leastOffer = 16 << 10

// offered is a buffer of a plan that the peer reads by itself, and where in the plan it begins.
type offered struct {
	offer
	at int
}

// offers finds what of the plan need not be sent.
func (c *Conn) offers() (list []offered) {
	at, buf := 0, 0
	for _, pin := range c.plan.Pins {
		for ; buf < pin.Index; buf++ {
			at += len(c.plan.Bufs[buf])
		}
		if o, ok := c.offerOf(pin.Region, c.plan.Bufs[buf]); ok {
			list = append(list, offered{o, at})
		}
	}
	return list
}

// offerOf returns the offer for b, if that lies in the region and the peer can read it now.
func (c *Conn) offerOf(region *rma.Region, b []byte) (offer, bool) {
	whole, part := mem.Of(region.Bytes()), mem.Of(b)
	if len(b) < leastOffer || !whole.Contains(part) || !c.peerReads.Load() || remoteAccess(region)&RemoteRead == 0 {
		return offer{}, false
	}
	e := c.exposure(region)
	if !isClosed(e.ready) || e.err != nil {
		return offer{}, false
	}
	return offer{address: e.Address + uint64(part.Start-whole.Start), key: e.Key, length: uint32(len(b))}, true
}

// countAnswers counts the answers to gets among the first n bytes of the plan, of which inPlace bytes were offered.
func (c *Conn) countAnswers(n, inPlace int) {
	at, buf, total := 0, 0, 0
	for _, pin := range c.plan.Pins {
		for ; buf < pin.Index; buf++ {
			at += len(c.plan.Bufs[buf])
		}
		total += min(max(n-at, 0), len(c.plan.Bufs[buf]))
	}
	for i := range c.plan.Sums {
		total += len(c.plan.Sums[i].Source)
	}
	if total > 0 {
		c.kind.counters.inPlace.Add(uint64(inPlace))
		c.kind.counters.copied.Add(uint64(total - inPlace))
	}
}
