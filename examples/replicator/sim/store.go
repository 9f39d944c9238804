package main

import (
	"bytes"
	"slices"

	"railyard/examples/replicator/internal/replica"
)

// content is what a store has, in memory or on the disk.
type content struct {
	image []byte
	dirt  []uint64 // newest record, by extent
	bad   []uint16 // damaged sectors, by extent
	want  [][replica.ExtentBlocks]uint32
	log   []replica.Record
	last  replica.Position
	state replica.State

	wasWhole bool // it was whole when version 2 began its resync, and has lost nothing since
}

func (c *content) clone() content {
	return content{bytes.Clone(c.image), slices.Clone(c.dirt), slices.Clone(c.bad), slices.Clone(c.want),
		slices.Clone(c.log), c.last, c.state, c.wasWhole}
}

// newest is the last of the log's records that changed an extent.
func (c *content) newest(e uint64) (p replica.Position) {
	for _, r := range c.log {
		if h := r.Header; h.Offset < (e+1)*extent && e*extent < h.Offset+h.Length {
			p = replica.Position{Epoch: h.Epoch, Sequence: h.Sequence}
		}
	}
	return p
}

// has reports whether a record is in the image, and in the log or before it.
func (c *content) has(p replica.Position) bool {
	var epoch uint64
	for _, era := range c.state.History {
		if era.First <= p.Sequence {
			epoch = era.Epoch
		}
	}
	return c.state.Whole && p.Sequence <= c.last.Sequence && epoch == p.Epoch
}

// change is one effect on a store, with its data.
type change struct {
	ticket  uint64
	record  *replica.Record
	fill    []byte
	extent  uint64
	at      uint64
	state   *replica.State
	bad     uint16                       // sectors of fill
	want    [replica.ExtentBlocks]uint32 // their checksums
	rot     uint16                       // sectors of extent
	extents uint64                       // to grow to
}

func (c *content) apply(g change, kept int) {
	c.grow(g.extents)
	switch {
	case g.rot != 0:
		c.spoil(g.extent, g.rot)
	case g.record != nil:
		h := g.record.Header
		for e := h.Offset / extent; h.Length > 0 && e <= (h.Offset+h.Length-1)/extent; e++ {
			if !h.Zero || c.dirt[e] > 0 || c.holdsData(e) { // a store does not record the trim of an extent that was never written
				c.dirt[e] = max(c.dirt[e], h.Sequence)
			}
		}
		if h.Zero {
			clear(c.image[h.Offset : h.Offset+h.Length])
		} else {
			copy(c.image[h.Offset:], g.record.Data)
		}
		for at := h.Offset; at < h.Offset+h.Length; at += sector {
			c.bad[at/extent] &^= 1 << (at % extent / sector)
		}
		c.log = append(c.log, *g.record)
		c.log = c.log[max(0, len(c.log)-kept):]
		c.last = replica.Position{Epoch: h.Epoch, Sequence: h.Sequence}
	case g.fill != nil:
		copy(c.image[g.extent*extent:], g.fill)
		c.bad[g.extent], c.want[g.extent] = g.bad, g.want
		c.dirt[g.extent] = max(c.dirt[g.extent], g.at)
	case g.state != nil:
		if g.state.Base != c.state.Base {
			c.log, c.last = nil, g.state.Base
		}
		c.wasWhole = g.state.Format > 1 && g.state.Filled && (c.state.Whole || c.wasWhole)
		c.state = *g.state
	}
}

// store is a member's disk. Owner: its node, through all incarnations.
type store struct {
	content           // as reads see it
	disk     content  // what a loss of power leaves
	pending  []change // carried out, not on the disk
	queue    []func() // store effects, in their order
	checks   int      // comparisons among them
	compared []uint64 // the extents of all comparisons since a scenario cleared the list
	busy     bool
	syncing  bool
	carried  uint64
	synced   uint64
}

func newStore(extents uint64) *store {
	var c content
	c.grow(extents)
	return &store{content: c, disk: c.clone()}
}

func (s *store) change(g change, kept int) {
	s.apply(g, kept)
	s.pending = append(s.pending, g)
	s.carried = g.ticket
}

// sync has everything so far on the disk.
func (s *store) sync(kept int) {
	for _, g := range s.pending {
		s.disk.apply(g, kept)
	}
	s.pending = nil
	s.synced = s.carried
}

// crash ends an incarnation: with power lost, of what is not on the disk only the first part is left. As in the real store,
// nothing reaches the image before it is durable in the log.
func (s *store) crash(w *world, power bool) {
	s.queue, s.busy, s.syncing, s.carried, s.synced = nil, false, false, 0, 0
	s.checks = 0
	if !power {
		s.sync(w.kept)
		s.synced = 0
		return
	}
	for _, g := range s.pending[:w.rnd.IntN(len(s.pending)+1)] {
		s.disk.apply(g, w.kept)
	}
	s.pending = nil
	s.content = s.disk.clone()
}

func (s *store) find(sequence uint64) (replica.Record, bool) {
	if len(s.log) == 0 || sequence < s.log[0].Header.Sequence || sequence > s.last.Sequence {
		return replica.Record{}, false
	}
	return s.log[sequence-s.log[0].Header.Sequence], true
}
