// Package feature is not for applications, and may change in any release. It negotiates the wire version and the features of a session. It
// is pure.
//
// To add a feature, give it the next free bit, a name, a case in Without, and a row in docs/internals/wire-features.md. Bits and names are
// never reused. Exclude it from Required, or the last release is refused. One release later it joins Required, and its fallback goes.
package feature

import (
	"fmt"
	"strings"
)

// Set is a set of session features, as bits of the handshake's features field. Bits 0 to 7 describe a single connection and belong to
// package wire.
type Set uint64

// The features that a node may turn off.
const (
	// Recalls means that the peer gives up the frames of a late connection when it is asked to (wire.Recall).
	Recalls Set = 1 << 47
	// EarlyFences means that the peer tests its HCA when it is asked to, and fences the connection if that gets no response. It depends
	// on Recalls.
	EarlyFences Set = 1 << 56
	// Sharing means that the peer marks its background chunks and pauses them when it is asked to, and that Beats have a speed and a turn.
	Sharing Set = 1 << 57
)

// releaseMark is in every challenge and hello, and never part of an agreement. Releases before v0.13.0 lack it, and are refused.
const releaseMark Set = 1 << 28

// These are bits of a challenge's features, and never part of an agreement.
const (
	checksumsMark Set = 1 << 29 // see OfferChecksums
	startingMark  Set = 1 << 31 // see MarkStarting
	leavingMark   Set = 1 << 36 // see MarkLeaving
	flushingMark  Set = 1 << 37 // see MarkFlushing
	secretMark    Set = 1 << 58 // see MarkSecret
)

// known lists all features. Bit 46 has been used too.
var known = []struct {
	bit  Set
	name string
}{
	{1 << 8, "negotiation"}, {1 << 9, "paths"}, {1 << 48, "roles"}, {1 << 13, "ports"}, {1 << 16, "target-credit"},
	{1 << 17, "memory-budget"}, {1 << 18, "wait-chains"}, {1 << 32, "ring-return"}, {1 << 24, "faults"}, {1 << 33, "links"},
	{1 << 34, "leaving"}, {1 << 35, "early-goodbye"}, {1 << 38, "last-call"}, {1 << 39, "receipts"}, {1 << 30, "starting"},
	{1 << 44, "sequence"}, {1 << 45, "clocks"}, {Recalls, "recalls"}, {1 << 40, "quick-gets"}, {1 << 42, "early-results"},
	{1 << 43, "background-gets"}, {1 << 25, "packs"}, {1 << 41, "quiet-beats"}, {1 << 52, "early-retire"}, {1 << 53, "pending-keys"},
	{1 << 54, "rdma-probes"}, {1 << 55, "split-keys"}, {EarlyFences, "early-fences"}, {Sharing, "sharing"},
}

// All returns every feature of this release.
func All() (all Set) {
	for _, f := range known {
		all |= f.bit
	}
	return all
}

// Required returns the features without which a peer is refused.
func Required() Set { return All() &^ (Recalls | EarlyFences | Sharing) }

// Has reports whether s contains all of f.
func (s Set) Has(f Set) bool { return s&f == f }

// Names returns the names of the known features in s. The result is never nil.
func (s Set) Names() []string {
	names := []string{}
	for _, f := range known {
		if s.Has(f.bit) {
			names = append(names, f.name)
		}
	}
	return names
}

func (s Set) String() string { return strings.Join(s.Names(), ", ") }

// Without returns All less the named features, none of which may be required.
func Without(names []string) (Set, error) {
	set := All()
	for _, name := range names {
		switch name {
		case "recalls":
			set &^= Recalls | EarlyFences
		case "early-fences":
			set &^= EarlyFences
		case "sharing":
			set &^= Sharing
		default:
			return 0, fmt.Errorf("%q is not a feature that can be turned off (only these are: %s)", name, All()&^Required())
		}
	}
	return set, nil
}
