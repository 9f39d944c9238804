package node

import (
	"context"

	"railyard/examples/replicator/member"
	"railyard/examples/replicator/nbd"
	"railyard/examples/replicator/replica"
	"railyard/examples/replicator/spare"
	"railyard/examples/replicator/store"
)

// largestRecord is the size above which the member splits a write.
const largestRecord = 1 << 20

// backend adapts the member to relay.Volume.
type backend struct {
	nbd.Device
	*member.Member
	store *store.Store
}

// Write copies the data in the cases where the member may recycle them although the write fails.
func (b backend) Write(ctx context.Context, w replica.Write) error {
	if w.Zero || !w.Durable && w.Length <= largestRecord {
		return b.Member.Write(ctx, w)
	}
	original := w.Data
	w.Data = *spare.Take(len(original))
	copy(w.Data, original)
	err := b.Member.Write(ctx, w)
	if err == nil {
		spare.Give(&original)
	}
	return err
}

// Writer implements relay.Volume.
func (b backend) Writer() uint64 { return b.Status().Writer }

// Map implements nbd.Mapper, at the granularity of extents.
func (b backend) Map(ctx context.Context, offset, length int64) (segments []nbd.Segment, err error) {
	err = b.View(ctx, offset, length, func() error {
		segments = nil
		for at, end := offset, offset+length; at < end; {
			next := nbd.Segment{Length: min(end-at, store.Extent-at%store.Extent), Hole: b.store.Hole(at / store.Extent)}
			if n := len(segments); n > 0 && segments[n-1].Hole == next.Hole {
				segments[n-1].Length += next.Length
			} else {
				segments = append(segments, next)
			}
			at += next.Length
		}
		return nil
	})
	return segments, err
}
