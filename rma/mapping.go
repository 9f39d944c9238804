package rma

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// Mapping is a region's registration with an HCA. It is safe for concurrent use.
//
// Invariant: its release function runs exactly once, in the region's Revoke or the first Release, and both wait for it.
type Mapping struct {
	once    sync.Once
	release func()
	// region is nil once the mapping is released: a mapping that outlives its region keeps no memory.
	region atomic.Pointer[Region]
}

// Map calls register with the region's memory, and keeps the registration until the mapping's Release or the region's Revoke. The
// function that register returns must stop all access by the HCA. It may wait for the device, but not for the network or a peer.
//
// A concurrent Revoke waits for register and then undoes it. Map returns [ErrRevoked] or the error of register.
func (r *Region) Map(register func(buf []byte) (release func(), err error)) (*Mapping, error) {
	if !r.Enter() {
		return nil, fmt.Errorf("region %d cannot be mapped: %w", r.key.region, ErrRevoked)
	}
	defer r.Leave()
	release, err := register(r.buf)
	if err != nil {
		return nil, fmt.Errorf("region %d of %d bytes cannot be mapped: %w", r.key.region, len(r.buf), err)
	}
	m := &Mapping{release: release}
	m.region.Store(r)
	r.mapsMu.Lock()
	r.maps = append(r.maps, m)
	r.mapsMu.Unlock()
	return m, nil
}

// Region is whose memory is mapped; nil: the mapping has been released.
func (m *Mapping) Region() *Region { return m.region.Load() }

// Release takes the registration back, unless that has been done.
func (m *Mapping) Release() {
	m.once.Do(func() {
		m.release()
		r := m.region.Swap(nil)
		r.mapsMu.Lock()
		if i := slices.Index(r.maps, m); i >= 0 {
			r.maps = slices.Delete(r.maps, i, i+1)
		}
		r.mapsMu.Unlock()
	})
}

// ErrStillMapped is returned by Revoke if an RDMA device refused both to deregister the memory and to stop its queue pairs, and by
// Shutdown if the device has not responded in time. The key is revoked, but the memory should not be reused until the device has been
// reset or removed.
var ErrStillMapped = errors.New("an RDMA device failed and may still access the memory")

// ReleaseFailed is called by a mapping's release function that could not cut the device off. Revoke then returns ErrStillMapped.
func (r *Region) ReleaseFailed(cause error) {
	r.mapsMu.Lock()
	defer r.mapsMu.Unlock()
	r.failed = fmt.Errorf("revoke region %d: %w: %w", r.key.region, ErrStillMapped, cause)
}

// unmap releases every mapping, newest first, since one may build on another. The lease is closed: none can come.
func (r *Region) unmap() {
	r.mapsMu.Lock()
	maps := slices.Clone(r.maps)
	r.mapsMu.Unlock()
	for _, m := range slices.Backward(maps) {
		m.Release()
	}
}
