package rma

// Sub registers a range of a region's memory under a key of its own. Transports use the parent's registration with a device for it, so
// it pins nothing. Revoke it before its parent.
//
// Errors are those of [Table.Register], and ErrBounds.
func (r *Region) Sub(offset, length uint64, rights Rights) (*Region, error) {
	buf, ok := r.Slice(offset, length)
	if !ok {
		return nil, ErrBounds
	}
	return r.table.register(&Region{buf: buf, table: r.table, parent: r.Parent()}, rights)
}

// Parent returns the region whose registration with a device covers this one: the region itself, unless it is from [Region.Sub] or
// [Region.Join].
func (r *Region) Parent() *Region {
	if r.parent != nil {
		return r.parent
	}
	return r
}
