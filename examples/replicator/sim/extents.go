package main

import (
	"bytes"

	"railyard/examples/replicator/internal/replica"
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

func (c *content) holdsData(e uint64) bool {
	return c.bad[e] != 0 || !bytes.Equal(c.bytesOf(e), make([]byte, extent))
}

// listData answers ReportData or ListData. As in a real member, later changes go on while the list is made.
func (n *node) listData(s replica.Stream, mark replica.FillMark) {
	last := n.store.last.Sequence
	n.soon(n.w.upTo(4*n.w.slowDisk), func(n *node) {
		var list []uint64
		for e := range uint64(len(n.store.dirt)) {
			stale := mark.Stale(e, n.store.dirt[e])
			if mark.Stale(e, 1) { // the mark names record 0
				stale = n.store.holdsData(e) || n.store.dirt[e] > last
			}
			if stale {
				list = append(list, e)
			}
		}
		n.step(replica.Dirtied{Stream: s, Extents: list})
	})
}

// merge carries out a Merge. A repair rewrites only the sectors that it has found a good copy of.
func (n *node) merge(e replica.Merge) {
	own := n.readCopy(e.Extent, e.Hasty)
	merged, write := e.Apply(own)
	g := change{ticket: e.Ticket}
	if write {
		n.w.tally.Merged++
		stored := merged
		if e.Current {
			stored = n.store.copyOf(e.Extent)
			for i := range replica.ExtentBlocks {
				if own.Bad&^merged.Bad&(1<<i) != 0 {
					copy(stored.Data[i*sector:][:sector], merged.Data[i*sector:])
					stored.Bad &^= 1 << i
				}
			}
		}
		g.fill, g.bad, g.want, g.extent, g.at = stored.Data, stored.Bad, stored.Want, e.Extent, e.At
	}
	n.changed(g)
	n.step(replica.Merged{Ticket: e.Ticket, Extent: e.Extent, Bad: merged.Bad})
}

// carryOutRest carries out the remaining effects.
func (n *node) carryOutRest(effect replica.Effect) {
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
		n.later(func(n *node) { n.grow(e) })
	case replica.Reserve:
		n.reserve(e.Size)
	case replica.ListData:
		n.later(func(n *node) {
			n.listData(e.Stream, replica.FillMark{})
			n.changed(change{ticket: e.Ticket})
		})
	case replica.Clear:
		w.tally.Holes++
		n.later(func(n *node) {
			n.changed(change{ticket: e.Ticket, fill: make([]byte, extent), extent: e.Extent, at: e.At})
		})
	case replica.ReportData:
		n.later(func(n *node) { n.listData(e.Stream, e.Mark) })
	case replica.Inspect:
		n.later(func(n *node) {
			if e.Ticket != 0 {
				n.changed(change{ticket: e.Ticket})
			}
			n.soon(w.upTo(w.slowDisk), func(n *node) { // it may see what came after
				n.copies[e.Stream] = n.store.newest(e.Extent)
				n.step(replica.Inspected{Inspect: e, Copy: n.readCopy(e.Extent, e.Hasty)})
			})
		})
	case replica.Merge:
		n.later(func(n *node) { n.merge(e) })
	default:
		w.violate("unknown effect %T", effect)
	}
}
