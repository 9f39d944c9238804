package node

import (
	"context"

	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/spare"
)

// largestRecord is the size above which the member splits a write.
const largestRecord = 1 << 20

// backend adapts the member to relay.Volume.
type backend struct {
	nbd.Device
	*member.Member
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

// Map implements nbd.Mapper.
func (b backend) Map(ctx context.Context, offset, length int64) ([]nbd.Segment, error) {
	return b.Device.(nbd.Mapper).Map(ctx, offset, length)
}
