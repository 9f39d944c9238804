package member

import (
	"context"
	"errors"
	"slices"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/spare"
	"railyard/examples/replicator/internal/store"
)

// stale lists the extents that a resync has to copy, given those that have changed since a record.
func stale(mark replica.FillMark, changed func(since uint64) []int64) []uint64 {
	var list []uint64
	if mark.Below > 0 {
		for _, x := range changed(mark.At) {
			if uint64(x) < mark.Below {
				list = append(list, uint64(x))
			}
		}
	}
	for _, x := range changed(mark.Since) {
		if uint64(x) >= mark.Below {
			list = append(list, uint64(x))
		}
	}
	return list
}

// list answers with the stale extents from a goroutine of its own, because writes must not wait for a walk through the whole index.
func (d *disk) list(s replica.Stream, mark replica.FillMark, changed func(since uint64) []int64) {
	d.m.work.Go(func() { d.m.tell(replica.Dirtied{Stream: s, Extents: stale(mark, changed)}) })
}

// dataSince returns Store.Dirty, changed to leave holes out of a full resync. Extents that become holes after the record last, while the
// list is being made, stay in it: the other copy has to record their change too.
func dataSince(st *store.Store, last uint64) func(record uint64) []int64 {
	return func(record uint64) []int64 {
		if record > 0 {
			return st.Dirty(record)
		}
		list := st.Allocated()
		list = append(list, st.Dirty(last)...)
		slices.Sort(list)
		return slices.Compact(list)
	}
}

func (d *disk) readExtent(extent uint64, hasty bool) (c replica.Copy, err error) {
	read := d.m.cfg.Store.ReadUnverified
	if hasty {
		read = d.m.cfg.Store.TryReadUnverified
	}
	c.Data = make([]byte, d.m.cfg.Settings.Extent)
	c.Bad, c.Want, err = read(int64(extent), c.Data)
	return c, err
}

// inspect carries out an Inspect. Without a ticket it is the primary's, which holds back writes to that extent. Other writes need not
// wait for the read, so it gets a goroutine; a stream has one at a time.
func (d *disk) inspect(e replica.Inspect) error {
	read := func() error {
		c, err := d.readExtent(e.Extent, e.Hasty)
		if err == nil {
			d.m.tell(replica.Inspected{Inspect: e, Copy: c})
		}
		return err
	}
	if e.Ticket != 0 {
		return d.wrote(e.Ticket, d.last, read())
	}
	d.m.work.Go(func() {
		if err := read(); err != nil {
			d.m.storeFailed(err)
		}
	})
	return nil
}

// check compares an extent with the primary's. A damaged one differs.
func (d *disk) check(e replica.Check) error {
	b := spare.Take(store.Extent)
	defer spare.Give(b)
	_, err := d.m.cfg.Store.TryRead(*b, int64(e.Extent)*store.Extent)
	if err != nil && !errors.Is(err, store.ErrCorrupt) {
		return err
	}
	if err != nil || replica.Checksum(*b) != e.Sum {
		d.mu.Lock()
		d.differing = append(d.differing, replica.Checked{Stream: e.Stream, Extent: e.Extent})
		d.mu.Unlock()
	}
	return d.wrote(e.Ticket, d.last, nil)
}

func (d *disk) merge(ctx context.Context, e replica.Merge) error {
	own, err := d.readExtent(e.Extent, e.Hasty)
	if err != nil {
		return err
	}
	mark := d.last
	merged, write := e.Apply(own)
	if write {
		if mark, err = d.writeMerged(ctx, &e, merged, own.Bad); err != nil {
			return err
		}
	}
	if own.Bad&^merged.Bad != 0 {
		d.m.cfg.Log.Info("damaged blocks were repaired from another member", zap.Uint64("offset", e.Extent*d.m.cfg.Settings.Extent))
	}
	d.m.tell(replica.Merged{Ticket: e.Ticket, Extent: e.Extent, Bad: merged.Bad})
	return d.wrote(e.Ticket, mark, nil)
}

// writeMerged stores the result of a Merge. Blocks that stay damaged keep their checksums, which can still identify a good copy at a
// member that is out of sync.
func (d *disk) writeMerged(ctx context.Context, e *replica.Merge, merged replica.Copy, wasBad uint16) (mark store.Mark, err error) {
	st := d.m.cfg.Store
	if !e.Current {
		mark, err = st.FillExtent(ctx, int64(e.Extent), e.At, merged.Data, merged.Bad)
	}
	for i := int64(0); i < replica.ExtentBlocks && err == nil; i++ {
		offset, data := int64(e.Extent)*store.Extent+i*store.Block, merged.Data[i*store.Block:][:store.Block]
		switch bit := uint16(1) << i; {
		case e.Current && wasBad&^merged.Bad&bit != 0:
			mark, err = st.FillBlock(ctx, offset, e.At, data)
		case !e.Current && merged.Want[i] != 0:
			mark, err = st.FillBadBlock(ctx, offset, e.At, data, merged.Want[i])
		}
	}
	return mark, err
}
