package endpoint

import (
	"errors"
	"slices"
	"sync"

	"railyard/endpoint/session"
	"railyard/internal/mem"
	"railyard/rail"
	"railyard/rma"
)

var errAddressReused = errors.New("the transport reuses addresses, and this connection has exposed the same memory before")

// exposer registers regions with one connection's NIC.
type exposer struct {
	mu sync.Mutex
	// reusable is the memory that was exposed without rail.Exposed.FreshAddress. The session bounds how often that happens.
	reusable []exposure
}

type exposure struct {
	region uint64
	span   mem.Span
}

// register exposes a region, unless that could revive a key and address which the peer holds for another region. The check must come
// first: a registration accepts writes as soon as it exists.
func (x *exposer) register(nic rail.OneSided, region *rma.Region) session.Registration {
	x.mu.Lock()
	defer x.mu.Unlock()
	this := exposure{region.Key().Region(), mem.Of(region.Bytes())}
	if slices.ContainsFunc(x.reusable, func(old exposure) bool { return old != this && old.span.Overlaps(this.span) }) {
		return session.Registration{Region: region, Err: errAddressReused}
	}
	e, err := nic.Expose(region)
	if err == nil && !e.FreshAddress && !slices.Contains(x.reusable, this) {
		x.reusable = append(x.reusable, this)
	}
	return session.Registration{Region: region, Mapping: e.Mapping, Address: e.Address, Key: e.Key, FreshAddress: e.FreshAddress, Err: err}
}

var _ rail.Direct = (*link)(nil)

// Covering implements rail.Direct.
func (l *link) Covering(b []byte) *rma.Region { return l.e.m.regions.Covering(b) }
