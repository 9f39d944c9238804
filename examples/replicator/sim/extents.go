package main

import (
	"bytes"

	"railyard/examples/replicator/replica"
)

const sector = extent / replica.ExtentBlocks // bytes; damaged as a whole

func (c *content) bytesOf(e uint64) []byte { return c.image[e*extent:][:extent] }

func (c *content) copyOf(e uint64) replica.Copy {
	return replica.Copy{Data: bytes.Clone(c.bytesOf(e)), Bad: c.bad[e], Want: c.want[e]}
}

// damagedIn returns an extent that has a damaged sector within a range.
func (c *content) damagedIn(offset, length uint64) (e uint64, found bool) {
	for at := offset; at < offset+length; at += sector {
		if c.bad[at/extent]&(1<<(at%extent/sector)) != 0 {
			return at / extent, true
		}
	}
	return 0, false
}

// spoil damages sectors of an extent.
func (c *content) spoil(e uint64, sectors uint16) {
	for i := range replica.ExtentBlocks {
		if b := c.bytesOf(e)[i*sector:][:sector]; sectors&^c.bad[e]&(1<<i) != 0 {
			c.want[e][i] = replica.Checksum(b)
			b[0] ^= 0x55
		}
	}
	c.bad[e] |= sectors
}

// grow extends the content to so many extents.
func (c *content) grow(extents uint64) {
	for uint64(len(c.dirt)) < extents {
		c.image, c.dirt = append(c.image, make([]byte, extent)...), append(c.dirt, 0)
		c.bad, c.want = append(c.bad, 0), append(c.want, [replica.ExtentBlocks]uint32{})
	}
}

// data answers ReportData.
func (c *content) data(mark replica.FillMark) (list []uint64) {
	for e := range uint64(len(c.dirt)) {
		stale := mark.Stale(e, c.dirt[e])
		if mark.Stale(e, 1) { // the mark names record 0
			stale = c.bad[e] != 0 || !bytes.Equal(c.bytesOf(e), make([]byte, extent))
		}
		if stale {
			list = append(list, e)
		}
	}
	return list
}

// carryOutVersion2 carries out the effects that only version 2 has.
func (n *node) carryOutVersion2(effect replica.Effect) {
	w := n.w
	switch e := effect.(type) {
	case replica.Admit:
		if e.Admitted && n.flags.wrong != nil {
			w.violate("%s has other settings or another volume, and admits %s", n.name, e.Peer)
		}
	case replica.Forget:
		n.wiped = true
		w.inform(n, w.roster)
	case replica.Grow:
		n.later(func(n *node) { n.changed(change{ticket: e.Ticket, extents: e.Size / extent}) })
	case replica.Clear:
		w.tally.Holes++
		n.later(func(n *node) {
			n.changed(change{ticket: e.Ticket, fill: make([]byte, extent), extent: e.Extent, at: e.At})
		})
	case replica.ReportData:
		n.later(func(n *node) { n.step(replica.Dirtied{Stream: e.Stream, Extents: n.store.data(e.Mark)}) })
	case replica.Inspect:
		n.later(func(n *node) {
			if e.Ticket != 0 {
				n.changed(change{ticket: e.Ticket})
			}
			n.soon(w.upTo(w.slowDisk), func(n *node) { // it may see what came after
				n.copies[e.Stream] = n.store.newest(e.Extent)
				n.step(replica.Inspected{Inspect: e, Copy: n.store.copyOf(e.Extent)})
			})
		})
	case replica.Merge:
		n.later(func(n *node) {
			merged, write := e.Apply(n.store.copyOf(e.Extent))
			g := change{ticket: e.Ticket}
			if write {
				w.tally.Merged++
				g.fill, g.bad, g.extent, g.at = merged.Data, merged.Bad, e.Extent, e.At
			}
			n.changed(g)
			n.step(replica.Merged{Ticket: e.Ticket, Extent: e.Extent, Bad: merged.Bad})
		})
	default:
		w.violate("unknown effect %T", effect)
	}
}
