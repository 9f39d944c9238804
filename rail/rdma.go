package rail

import (
	"errors"
	"net/netip"
	"time"

	"railyard/internal/base/iova"
	"railyard/rma"
)

// This file has the optional interfaces of an RDMA transport besides OneSided. They serve package endpoint, and may change in any release.

// PortTable is a [Kind] that looks up the IP addresses of RDMA ports. Its methods do not wait for a device's firmware.
type PortTable interface {
	// DefaultAddress returns the address that a binding selects now. It is invalid if there is none in this network namespace.
	DefaultAddress(b Binding) netip.Addr
	// HasAddress reports whether the binding's port has an address.
	HasAddress(b Binding, ip netip.Addr) bool
}

// Prober is a [Conn] that can test its RDMA path instead of becoming a rail.
type Prober interface {
	// Probe connects a queue pair, and moves a small packet and one of the path's MTU in each direction. With pinBuffers, both ends then
	// pin as much memory as a rail needs.
	Probe(pinBuffers bool) error
	// AnswerProbe is the other end of Probe. It returns early if the peer closes the connection instead.
	AnswerProbe()
}

// ErrProbeMTU is wrapped by the error of a probe in which only the small packets have passed.
var ErrProbeMTU = errors.New("small RDMA packets pass and full-size ones do not")

// ErrProbeNoRoute and ErrProbeNoPackets are wrapped by the error of a probe in which no packet has passed, although both ports work.
var (
	ErrProbeNoRoute   = errors.New("cannot connect the queue pairs")
	ErrProbeNoPackets = errors.New("TCP connects, but no RDMA packet passes")
)

// Splitter is a [OneSided] connection that exposes regions which may be too large for one remote key.
type Splitter interface {
	// TryExposePieces is Expose with a short wait. If ready is false, the work goes on in the background. There may be several pieces.
	TryExposePieces(r *rma.Region) (e Exposed, pieces iova.Pieces, ready bool, err error)
}

// HCATester is a [OneSided] connection that can test whether the peer's HCA responds.
type HCATester interface {
	// TestHCA returns how long the HCA has completed no request, and the length of the oldest. The time counts from the first call since
	// the latest completion, which has a request posted if there is none. It is 0 if it is not known. TestHCA never waits.
	TestHCA() (silent time.Duration, oldest int)
}
