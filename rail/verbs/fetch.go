//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"encoding/binary"
	"fmt"

	"railyard/rail"
)

// This file is the reader's side of offers. An offer continues the stream in the peer's memory. Our HCA reads that into slots, from
// which it is delivered like received data. A registered destination is read into directly (direct.go).

// fetches is the number of slots for RDMA reads, and so the limit on such reads in flight.
const fetches = 16

// isOffer is a flag in the header of a send, whose last offerSize bytes then say where the stream continues.
const (
	isOffer   = 1 << 63
	offerSize = 16
)

// offer is a part of the sender's memory, which takes its place in the stream.
type offer struct {
	address uint64
	key     uint32
	length  uint32
}

func (o offer) put(b []byte) {
	le := binary.LittleEndian
	le.PutUint64(b, o.address)
	le.PutUint32(b[8:], o.key)
	le.PutUint32(b[12:], o.length)
}

// arrival is one of the peer's sends that is not fully processed.
type arrival struct {
	slot    int
	bytes   []byte // of the stream, in the slot
	landed  bool   // they are delivered, and the receive is posted again
	aimed   bool   // the link has been asked where the offer goes
	granted uint64
	asked   offer      // the part of its offer for which no read is posted yet
	left    int        // bytes of the offer that are not delivered
	reason  copyReason // why they go through slots, once it is aimed
}

// arrived parses a send.
func (in *inbound) arrived(slot, n int) (a arrival, err error) {
	b := in.buf[slot*slotSize:][:n]
	if n < headerSize {
		return a, fmt.Errorf("send of %d bytes: %w", n, ErrWireUp)
	}
	le := binary.LittleEndian
	a = arrival{slot: slot, bytes: b[headerSize:], granted: le.Uint64(b)}
	if a.granted&isOffer == 0 {
		return a, nil
	}
	a.granted &^= isOffer
	at := len(a.bytes) - offerSize
	if at < 0 || in.most == 0 {
		return a, fmt.Errorf("read offer in a send of %d bytes, with %d reads negotiated: %w", n, in.most, ErrWireUp)
	}
	o := a.bytes[at:]
	a.bytes = a.bytes[:at]
	a.asked = offer{address: le.Uint64(o), key: le.Uint32(o[8:]), length: le.Uint32(o[12:])}
	a.left = int(a.asked.length)
	return a, nil
}

// advance posts reads for offers, and delivers the stream as far as it has arrived.
func (c *Conn) advance() error {
	in := &c.in
	for len(in.waits) > 0 && in.direct.pending == 0 && c.state.Load() == running {
		a := &in.waits[0]
		if !a.landed {
			if err := c.land(a.bytes); err != nil {
				return err
			}
			a.landed = true
			if err := c.renew(a); err != nil {
				return err
			}
		}
		if a.left > 0 && !a.aimed && c.state.Load() == running {
			a.aimed = true
			if err := c.readDirect(); err != nil || in.direct.pending > 0 {
				return err
			}
		}
		if a.left > 0 {
			return c.fetch()
		}
		in.waits = in.waits[:copy(in.waits, in.waits[1:])]
	}
	return nil
}

// land delivers bytes of the stream to the link.
func (c *Conn) land(b []byte) error {
	for len(b) > 0 && c.state.Load() == running {
		landed, err := rail.Land(c.link, &c.in.plan, b)
		if err != nil {
			return err
		}
		b = b[landed:]
	}
	return nil
}

// renew posts an arrival's receive again, unless the connection is ending.
func (c *Conn) renew(a *arrival) error {
	if c.in.ended() || c.state.Load() != running {
		return nil
	}
	kick, err := c.out.renew(c.in.memory, a.slot, a.granted)
	if kick {
		c.Kick()
	}
	return err
}

// fetch posts reads of offers into slots, in the order of the stream.
func (c *Conn) fetch() error {
	in := &c.in
	for i := range in.waits {
		for o := &in.waits[i].asked; o.length > 0; in.reads++ {
			if in.reads-in.read == in.most || in.ended() || i > 0 && in.direct.likely {
				return nil
			}
			n := min(o.length, slotSize)
			if err := c.out.read(slots+in.reads%fetches, int(n), Request{Address: o.address, Key: o.key}); err != nil {
				return err
			}
			o.address, o.length = o.address+uint64(n), o.length-n
		}
	}
	return nil
}

// fetched delivers a completed read. It is the next piece of the stream, because reads complete in order.
func (c *Conn) fetched(f flight) error {
	in := &c.in
	in.read++
	c.kind.counters.copied.add(in.waits[0].reason, f.read)
	if err := c.land(c.out.buf[c.out.at(f.slot):][:f.read]); err != nil {
		return err
	}
	in.waits[0].left -= f.read
	return c.advance()
}
