package pool

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"railyard/internal/base/cause"
	"railyard/rma"
)

// Join registers the memory of several buffers under one key. The result owns no memory. It ends on the terms, with its Release, or with
// any of the buffers, and one that grants writing also when any of them is sealed.
//
// Invariant: a buffer lists each join that covers it until that join's key is revoked, and revokes them all before it is recycled.
func (p *Pool) Join(buffers []*Buffer, rights rma.Rights, terms Terms) (*Buffer, error) {
	if len(buffers) == 0 {
		return nil, rma.ErrEmptyRegion
	}
	offsets := make([]uint64, len(buffers))
	for i, b := range buffers {
		switch {
		case b == nil || b.pool != p:
			return nil, cause.Reword(ErrNotAllocated, "buffer %d is not from this pool", i)
		case b.size != buffers[0].size:
			return nil, cause.Reword(rma.ErrBounds, "buffer %d has %d bytes, and the first has %d (all must have one size)",
				i, b.size, buffers[0].size)
		}
		if err := b.Err(); err != nil { // before the check for overlaps, since its memory may be another buffer's by now
			return nil, fmt.Errorf("buffer %d: %w", i, err)
		}
		offsets[i] = uint64(b.extent.Start * pageSize)
	}
	region, err := p.memory.Join(offsets, uint64(buffers[0].size), rights)
	if err != nil {
		return nil, err
	}
	join := newGrant(p.node, region)
	join.members = buffers
	for i, b := range buffers {
		if err := b.addJoin(join, rights); err != nil {
			_ = join.Release() // no peer has seen its key, so no device has either
			return nil, fmt.Errorf("buffer %d: %w", i, err)
		}
	}
	if err := join.SetTerms(terms); err != nil { // a buffer has ended it meanwhile, perhaps before the others listed it
		_ = join.Release()
		join.leaveMembers()
		return nil, err
	}
	return join, nil
}

// addJoin makes a join end with the buffer.
func (b *Buffer) addJoin(join *Buffer, rights rma.Rights) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.cause != nil:
		return b.cause
	case !b.rights.Allows(rights):
		return cause.Reword(rma.ErrRights, "it allows %s, not %s", b.rights, rights)
	case b.joins == nil:
		b.joins = make(map[*Buffer]struct{})
	}
	b.joins[join] = struct{}{}
	return nil
}

// restrict lowers the rights that joins may have to the buffer, and ends those that have more. After an error, a device may still use them.
func (b *Buffer) restrict(rights rma.Rights) (err error) {
	b.mu.Lock()
	b.rights = rights
	joins := slices.Collect(maps.Keys(b.joins))
	b.mu.Unlock()
	for _, join := range joins {
		if !rights.Allows(join.Region().Key().Rights()) {
			err = errors.Join(err, join.Release())
		}
	}
	return err
}

// leaveMembers is called on a join whose key is revoked.
func (b *Buffer) leaveMembers() {
	for _, member := range b.members {
		member.mu.Lock()
		delete(member.joins, b)
		member.mu.Unlock()
	}
}
