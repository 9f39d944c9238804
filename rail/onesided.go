package rail

import "railyard/rma"

// OneSided is a [Conn] with RDMA. A put's chunks are written directly to the peer's memory (see [rma.Gather]), and their
// completions are reported to a [Placer]. After Close returns, its HCA accesses no memory.
type OneSided interface {
	Conn
	// Expose registers a region for remote access, and may block on the HCA. The caller or the region's Revoke releases the
	// mapping. It fails with rma.ErrRevoked, a registration error, or if the connection has ended.
	Expose(r *rma.Region) (Exposed, error)
	// Spend registers scratch memory for the rest of the connection, so that the driver does not hand out a just-released key again. It is
	// called only for transports that do not set Exposed.FreshAddress.
	Spend() error
}

// Exposed is a region that the peer's HCA may write with Key, starting at Address.
type Exposed struct {
	Mapping *rma.Mapping
	Address uint64
	Key     uint32
	// FreshAddress promises that no other registration ever had, or will have, a part of this address range (see ibv_reg_mr_iova).
	// Subregions of one parent may share addresses, if the connection never gives two of them the same key.
	// Drivers recycle keys, so without it a connection exposes each byte of memory only once; later regions there use the stream.
	FreshAddress bool
}

// Placer is a Link that receives the completions of its RDMA writes. Its methods are called from one goroutine at a time, possibly between
// the Fill and Wrote that post those writes.
type Placer interface {
	Link
	// Placed reports that the first k outstanding writes have completed. An error ends the connection.
	Placed(k int) error
	// PlaceFailed reports that the first k outstanding writes completed and the next one failed, which ends the connection. Any
	// part of that write may have landed. err wraps rma.ErrAccess if the peer's HCA rejected the key.
	PlaceFailed(k int, err error) error
}

// Direct is a Link whose operations a OneSided connection may serve without copying. If a read's buffers need no lease, the NIC may take
// its time to fill them between Want and Got. If the connection ends meanwhile it omits Got, and the link finishes the read after Close.
type Direct interface {
	Link
	// Covering returns a local region that contains all of b, or nil.
	Covering(b []byte) *rma.Region
}
