package rail

import "railyard/rma"

// OneSided is a Conn whose card writes into the peer's memory, and lets the peer's card write into ours: a put's chunks go as
// places (rma.Gather), whose completions a Placer is told. When its Close has returned, its card applies nothing more and
// reads no source.
type OneSided interface {
	Conn
	// Expose registers a region for the peer's card. The mapping is released by the region's Revoke, or by whoever asked. It may
	// take the card a while. Errors: rma.ErrRevoked, those of registering, and that the connection is over.
	Expose(r *rma.Region) (Exposed, error)
	// Spend registers memory of the connection's own until it ends, so that a key that was just released is not given again.
	// It is called only for transports that do not set Exposed.FreshAddress.
	Spend() error
}

// Exposed is a region that the peer's card may write to, by Key, from Address on.
type Exposed struct {
	Mapping *rma.Mapping
	Address uint64
	Key     uint32
	// FreshAddress promises that no other registration ever had, or will have, a part of this address range (see ibv_reg_mr_iova).
	// Drivers recycle keys, so without it a connection exposes each byte of memory only once; later regions there use the stream.
	FreshAddress bool
}

// Placer is a Link that has places posted. Its calls come from one goroutine, also inside the bracket that posts the places.
type Placer interface {
	Link
	// Placed says that the first k open places are complete. An error ends the connection.
	Placed(k int) error
	// PlaceFailed says that the first k open places are complete and the one behind them failed: it may have landed wholly, in
	// part or not at all. err wraps rma.ErrAccess where the peer's card refused the key. The connection is over.
	PlaceFailed(k int, err error) error
}

// Direct is a Link whose operations a OneSided connection may serve without copying. A read bracket whose buffers need no lease may
// then stay open while the NIC fills them. If the connection ends meanwhile it omits Got, and the link closes the bracket after Close.
type Direct interface {
	Link
	// Covering returns a local region that contains all of b, or nil.
	Covering(b []byte) *rma.Region
}
