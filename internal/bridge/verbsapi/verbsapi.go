// Package verbsapi declares the part of the verbs transport that only the library uses. Keeping it here leaves it out of the
// compatibility promise of package verbs.
package verbsapi

import (
	"errors"
	"net/netip"
	"time"

	"railyard/internal/base/iova"
	"railyard/rail"
	"railyard/rma"
)

// Ports looks up the IP addresses of RDMA ports. Its methods do not wait for a device's firmware.
type Ports interface {
	// Default returns the address that a binding selects now. It is invalid if there is none in this network namespace.
	Default(b rail.Binding) netip.Addr
	// Has reports whether the binding's port has an address.
	Has(b rail.Binding, ip netip.Addr) bool
}

// Prober tests the RDMA path of a connection that will not become a rail.
type Prober interface {
	// Probe connects a queue pair, and moves a small packet and one of the path's MTU in each direction. With pinBuffers, both ends then
	// pin as much memory as a rail needs.
	Probe(pinBuffers bool) error
	// Answer is the other end of Probe. It returns early if the peer closes the connection instead.
	Answer()
}

// Splitter exposes regions that may be too large for one remote key.
type Splitter interface {
	// TryExpose is that of verbs.Conn. There may be more than one piece.
	TryExpose(r *rma.Region) (e rail.Exposed, pieces iova.Pieces, ready bool, err error)
}

// ErrMTU is wrapped by the error of a probe in which only the small packets have passed.
var ErrMTU = errors.New("small RDMA packets pass and full-size ones do not")

// ErrNoRoute and ErrNoPackets are wrapped by the error of a probe in which no packet has passed, although both ports work.
var (
	ErrNoRoute   = errors.New("cannot connect the queue pairs")
	ErrNoPackets = errors.New("TCP connects, but no RDMA packet passes")
)

// Unconnected reports whether the error of a probe says that the fabric does not connect the two ports.
func Unconnected(err error) bool { return errors.Is(err, ErrNoRoute) || errors.Is(err, ErrNoPackets) }

// SurplusPair takes the place of such an error in the report of a check, if that is no fault.
const SurplusPair = "RDMA does not connect these two ports, and does not need to"

// Rank orders the addresses of a port. One that more peers can reach is higher.
type Rank int

// The ranks. Every RoCE port has a link-local IPv6 address, but one in 169.254.0.0/16 has been assigned to it.
const (
	NoAddress Rank = iota
	LinkLocalIPv6
	LinkLocalIPv4
	RoutableIPv6
	RoutableIPv4
)

// RankOf returns the rank of an address.
func RankOf(ip netip.Addr) Rank {
	switch ip = ip.Unmap(); {
	case !ip.IsValid():
		return NoAddress
	case ip.IsLinkLocalUnicast() && ip.Is6():
		return LinkLocalIPv6
	case ip.IsLinkLocalUnicast():
		return LinkLocalIPv4
	case ip.Is6():
		return RoutableIPv6
	}
	return RoutableIPv4
}

// Views gives the library access to the types of package verbs.
type Views interface {
	// PortsOf returns nil unless the transport is a *verbs.Kind.
	PortsOf(rail.Kind) Ports
	// SplitterOf returns nil unless the connection is a *verbs.Conn.
	SplitterOf(rail.Conn) Splitter
	// ProberOf returns nil unless the connection is a *verbs.Conn.
	ProberOf(rail.Conn) Prober
	// TestHCA returns how long the HCA of a *verbs.Conn has completed no request, and the length of the oldest. The time counts from the
	// first call since the latest completion, which has a request posted if there is none. It is 0 if it is not known. TestHCA never waits.
	TestHCA(rail.Conn) (silent time.Duration, oldest int)
	// DescribeLibrary returns a line with the version of rdma-core, what is switched off on the devices of the verbs bindings to avoid its
	// bugs, what that costs, and which version cures it. limited reports whether anything is. The text is empty without a verbs binding or
	// without the library. It does not wait for a device's firmware.
	DescribeLibrary([]rail.Binding) (text string, limited bool)
}

// Verbs is replaced by package verbs when it is initialized.
var Verbs Views = Absent{}

// Absent implements Views for a program without the verbs transport.
type Absent struct{}

// PortsOf returns nil.
func (Absent) PortsOf(rail.Kind) Ports { return nil }

// SplitterOf returns nil.
func (Absent) SplitterOf(rail.Conn) Splitter { return nil }

// ProberOf returns nil.
func (Absent) ProberOf(rail.Conn) Prober { return nil }

// TestHCA returns zeros.
func (Absent) TestHCA(rail.Conn) (silent time.Duration, oldest int) { return 0, 0 }

// DescribeLibrary returns no text.
func (Absent) DescribeLibrary([]rail.Binding) (text string, limited bool) { return "", false }
