package rma

import (
	"fmt"
	"sync"

	"railyard/internal/base/mem"
	"railyard/wire"
)

// Region is registered memory. Peers that hold its [Key] can access it until [Region.Revoke]. It is safe for concurrent use.
//
// Transports touch the memory only between a successful Enter and its Leave.
type Region struct {
	buf   []byte
	key   Key
	table *Table
	lease lease
	// blocks is set by Join, instead of buf.
	blocks [][]byte
	// parent is set by Sub and Join. Such a region is not in the index, so that Covering finds the parent.
	parent *Region

	// mapsMu guards maps: the registrations with cards that are in force. Nothing is called while it is held.
	mapsMu sync.Mutex
	maps   []*Mapping
	failed error // see ReleaseFailed

	indexed int // position in its block of the index, from 1; 0: not there. Owner: index.mu
}

// Key returns the secret that grants a peer access.
func (r *Region) Key() Key { return r.key }

// Bytes returns the memory. Peers may write to it at any time until Revoke returns; use [Notify] to learn when a put is complete.
func (r *Region) Bytes() []byte { return r.buf }

// Len returns the region's length in bytes.
func (r *Region) Len() uint64 {
	if r.blocks != nil {
		return uint64(len(r.blocks)) * uint64(len(r.blocks[0]))
	}
	return uint64(len(r.buf))
}

// String shows the region without its token.
func (r *Region) String() string {
	state := ""
	if r.Revoked() {
		state = ", revoked"
	}
	return fmt.Sprintf("region(%s%s)", r.key, state)
}

// Format writes String whatever the verb, so that no verb shows memory or token.
func (r *Region) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(r.String())) }

// Revoke invalidates the key. After it returns nil, no put writes to the memory and no get reads it. It waits for local copies in
// progress and for RDMA deregistration, but never for the network or a peer.
//
// It may be called repeatedly, but not between Enter and Leave. It fails only if an RDMA device does, with [ErrStillMapped].
func (r *Region) Revoke() error {
	r.lease.close()
	r.unmap()
	r.table.bury(r)
	r.mapsMu.Lock()
	defer r.mapsMu.Unlock()
	return r.failed
}

// Revoked reports whether Revoke has been called.
func (r *Region) Revoked() bool { return r.lease.closed() }

// Enter takes the region's lease for one non-blocking socket call or copy, after which the caller must call Leave. It never waits,
// and returns false if the region is revoked.
func (r *Region) Enter() bool { return r.lease.enter() }

// Leave releases the lease taken by Enter.
func (r *Region) Leave() { r.lease.leave() }

// Slice returns a range of the memory for use under the lease, or false if it is out of bounds.
func (r *Region) Slice(offset, length uint64) ([]byte, bool) {
	if !r.contains(offset, length) {
		return nil, false
	}
	if r.blocks != nil {
		return r.sliceOfBlock(offset, length)
	}
	return r.buf[offset : offset+length : offset+length], true
}

// Write copies p to offset under the lease. False: revoked or out of bounds, and nothing was
// copied; or the memory faulted.
func (r *Region) Write(offset uint64, p []byte) bool {
	dst, ok := r.Slice(offset, uint64(len(p)))
	if !ok || !r.Enter() {
		return false
	}
	defer r.Leave()
	return mem.Copy(dst, p)
}

// Read fills dst from offset under the lease. False: revoked or out of bounds, and dst is as it
// was; or the memory faulted.
func (r *Region) Read(offset uint64, dst []byte) bool {
	src, ok := r.Slice(offset, uint64(len(dst)))
	if !ok || !r.Enter() {
		return false
	}
	defer r.Leave()
	return mem.Copy(dst, src)
}

// Check is Table.Check for a caller that keeps the region from an earlier look-up.
func (r *Region) Check(c Claim) wire.Code {
	if !sameToken(c.Token, r.key.token) || c.Region != r.key.region {
		return wire.CodeUnknownRegion
	}
	switch {
	case r.Revoked():
		return wire.CodeRevoked
	case !r.key.rights.Allows(c.Want):
		return wire.CodeRights
	case !r.contains(c.Offset, c.Length):
		return wire.CodeBounds
	}
	return wire.CodeOK
}

// contains compares without a sum that could overflow.
func (r *Region) contains(offset, length uint64) bool {
	size := r.Len()
	return offset <= size && length <= size-offset
}
