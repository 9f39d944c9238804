package session

import (
	"errors"
	"maps"
	"slices"
	"time"

	"railyard/rma"
	"railyard/wire"
)

// This file: the target's half of one-sided generations. A region is registered with the card when the peer has shown its
// token, for one generation; it stays so until the region is revoked, which deregisters before it returns, or until the
// generation is quiet.
//
// Invariant: a key and address that the peer holds for one region never reach another (rule 23). Fresh addresses ensure that by
// themselves. For a transport without them, no key is told twice while a generation that told it is not drained.

// Bounds of what one generation exposes.
const (
	maxExposed       = 4 << 10  // regions that are registered for it at one time
	maxIssuedKeys    = 16 << 10 // keys told without a fresh address in its life; then the next generation begins
	maxRegistrations = 8        // registrations for one question
)

// ErrKeysUsed is why a generation ends on which as many keys were told as are remembered.
var ErrKeysUsed = errors.New("session: too many remote keys on this connection")

// exposed is one region of ours that the peer's card may write to.
type exposed struct {
	ask     uint64
	pending bool
	tries   int
	mapping *rma.Mapping
	reply   wire.Mapped
}

// Registration is what a region's registration with the card came to.
type Registration struct {
	Region *rma.Region
	// Mapping is from Region.Map; nil: Err says why there is none.
	Mapping *rma.Mapping
	// Address and Key are what a peer's card says to reach the region's first byte.
	Address uint64
	Key     uint32
	Err     error
	// FreshAddress: see rail.Exposed.
	FreshAddress bool
	// Pending means that the registration is still in progress, and needs the feature "pending-keys". The peer copies, and asks again.
	Pending bool
}

// mapIn is the peer's question for the key of one of our regions.
func (g *Generation) mapIn(f wire.Map) error {
	s, c := g.s, g.card
	if c == nil {
		return protocolError("remote key request on a stream transport")
	}
	if g.fenced {
		return nil
	}
	region, code := s.regions.Check(rma.Claim{Region: f.Region, Token: f.Token, Want: rma.RemoteWrite})
	if code != wire.CodeOK {
		g.sendControl(control{mapped: &wire.Mapped{Ask: f.Ask, Code: code}})
		return nil
	}
	if e := c.exposed[f.Region]; e != nil {
		if e.pending {
			return protocolError("duplicate key request for region %d", f.Region)
		}
		e.reply.Ask = f.Ask
		again := e.reply
		g.sendControl(control{mapped: &again})
		return nil
	}
	if c.pending >= maxKeyRequests {
		return protocolError("more than %d outstanding key requests", maxKeyRequests)
	}
	switch c.room() {
	case wire.CodeOK:
	case wire.CodeLimit:
		g.sendControl(control{mapped: &wire.Mapped{Ask: f.Ask, Code: wire.CodeLimit}})
		return nil
	default:
		s.fence(g, ErrKeysUsed)
		return nil
	}
	c.pending++
	c.exposed[f.Region] = &exposed{ask: f.Ask, pending: true}
	s.effect(Effect{Kind: MapWanted, Gen: g, Region: region})
	return nil
}

// room tells whether one more region may be exposed: CodeLimit, not now; CodeInternal, not in this generation's life.
func (c *card) room() wire.Code {
	if len(c.keys) >= maxIssuedKeys {
		return wire.CodeInternal
	}
	if len(c.exposed) < maxExposed {
		return wire.CodeOK
	}
	for id, e := range c.exposed {
		if !e.pending && e.mapping.Region() == nil {
			delete(c.exposed, id)
			c.swept = max(c.swept, id)
		}
	}
	if len(c.exposed) >= maxExposed {
		return wire.CodeLimit
	}
	return wire.CodeOK
}

// Mapped answers a MapWanted. True: the peer may still write by this very key, which was another region's. Release the mapping at
// once, have the card spend the key on memory of its own until Gen is quiet, and register the region once more.
func (g *Generation) Mapped(now time.Duration, r Registration) (again bool) {
	s, c := g.s, g.card
	s.now = now
	id := r.Region.Key().Region()
	e := c.exposed[id]
	if e == nil || !e.pending || g.fenced {
		s.unmap(r.Mapping)
		return false
	}
	reply := wire.Mapped{Ask: e.ask, Key: r.Key, Address: r.Address, Length: r.Region.Len()}
	switch {
	case r.Pending:
		reply = wire.Mapped{Ask: e.ask, Code: wire.CodeLimit, Pending: true}
	case errors.Is(r.Err, rma.ErrRevoked):
		reply = wire.Mapped{Ask: e.ask, Code: wire.CodeRevoked}
	case r.Err != nil:
		reply = wire.Mapped{Ask: e.ask, Code: wire.CodeInternal}
	case !r.FreshAddress && s.told(r.Key):
		if e.tries++; e.tries < maxRegistrations {
			return true
		}
		s.unmap(r.Mapping)
		reply = wire.Mapped{Ask: e.ask, Code: wire.CodeLimit}
	}
	c.pending--
	if reply.Code != wire.CodeOK {
		delete(c.exposed, id)
	} else {
		*e = exposed{mapping: r.Mapping, reply: reply}
		if !r.FreshAddress {
			c.keys[r.Key] = id
		}
	}
	g.sendControl(control{mapped: &reply})
	return false
}

// told tells whether the peer may hold the key for something else, on any generation whose queue pair lives.
func (s *Session) told(key uint32) bool {
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			if g.card == nil || g.card.drained {
				continue
			}
			if _, told := g.card.keys[key]; told {
				return true
			}
		}
	}
	return false
}

// unmap has the owner release a mapping outside of the lock: that may take the card a while.
func (s *Session) unmap(m *rma.Mapping) {
	if m != nil {
		s.effect(Effect{Kind: Unmap, Mapping: m})
	}
}

// conceal has everything released that the generation has exposed: its queue pair is destroyed.
func (c *card) conceal(s *Session) {
	for _, id := range slices.Sorted(maps.Keys(c.exposed)) {
		if m := c.exposed[id].mapping; m != nil && m.Region() != nil {
			s.unmap(m)
		}
	}
	c.exposed, c.keys, c.pending = nil, nil, 0
}

// handlePlaced counts a chunk whose bytes the card has written.
func (g *Generation) handlePlaced(h wire.Header, head []byte) error {
	s := g.s
	f, err := wire.ParsePlaced(h, head)
	if err != nil {
		return broken(err)
	}
	if g.card == nil {
		return protocolError("one-sided write on a stream transport")
	}
	e := g.card.exposed[f.Region]
	if e == nil && f.Region > g.card.swept || e != nil && e.pending {
		return protocolError("one-sided write to region %d, which is not mapped", f.Region)
	}
	l := landing{kind: h.Kind, size: int(f.Size), id: f.Op, notify: f.Notify, total: f.Total}
	if f.Notify {
		if err := s.trackable(f.Op); err != nil {
			return err
		}
	}
	if e == nil {
		l.code = wire.CodeRevoked
	} else if r := e.mapping.Region(); r == nil || r.Revoked() {
		l.code = wire.CodeRevoked
	} else if _, ok := r.Slice(f.Base, f.Total); !ok {
		l.code = wire.CodeBounds
	}
	s.stats.BytesIn += uint64(f.Size) // a socket's are counted as they come
	g.lane.BytesIn += uint64(f.Size)
	g.rx.land = l
	return g.landed()
}
