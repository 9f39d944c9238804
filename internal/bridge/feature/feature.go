// Package feature negotiates the wire version and the optional features of a session. It is pure.
//
// To add a feature, give it the next free bit and a name, and a row in docs/internals/wire-features.md. Bits and names are never reused.
package feature

import (
	"fmt"
	"strings"
)

// Set is a set of session features, as bits of the handshake's features field. Bits 0 to 7 describe a single connection and belong to
// package wire.
type Set uint64

// The features of this release.
const (
	// Negotiation means that the handshake's proofs cover both offers. Every other feature depends on it.
	Negotiation Set = 1 << 8
	// Paths means that both ends report their NICs and routes, and answer probe hellos.
	Paths Set = 1 << 9
	// Roles means that both ends honor the roles, drains and connection counts in path reports. It depends on Paths.
	Roles Set = 1 << 48
	// Ports means that path reports name the physical NICs under each interface, and the drained interfaces. It depends on Paths.
	Ports Set = 1 << 13
	// TargetCredit means that the receiver returns credit marks, which extend per-actor flow control to every name and to notifications.
	TargetCredit Set = 1 << 16
	// Budget means that the windows of messages and streams follow the receiver's memory budget. It depends on TargetCredit.
	Budget Set = 1 << 17
	// WaitChains means that the peer reports how many nodes it waits for in a row, and whether its backlogs move. It depends on Budget.
	WaitChains Set = 1 << 18
	// RingReturn lets the writer of an idle stream return the reader's ring.
	RingReturn Set = 1 << 32
	// Links means that the peer stops a linked actor when the session that spawned it ends.
	Links Set = 1 << 33
	// Leaving means that the peer stops sending requests when told that the session is about to end, and reports when none is open.
	Leaving Set = 1 << 34
	// EarlyGoodbye means that the peer reads the mark of a node that is shutting down (MarkLeaving), and waits for its next process. It can
	// therefore get its goodbye while the node still listens.
	EarlyGoodbye Set = 1 << 35
	// leavingMark is that mark. It is a bit of a challenge's features, and never part of an agreement.
	leavingMark Set = 1 << 36
	// flushingMark is a second such mark, of a node whose flush makes progress (MarkFlushing). Older peers ignore it.
	flushingMark Set = 1 << 37
	// LastCall means that the peer, when told that the goodbye is next, starts no transfer, and reports when those in flight have ended.
	// It depends on EarlyGoodbye.
	LastCall Set = 1 << 38
	// DecodeAcks means that a large message may ask for a decode ack, and is not confirmed until that has arrived. It
	// depends on LastCall.
	DecodeAcks Set = 1 << 39
	// Starting means that the peer reads the mark of a node whose application is not ready (MarkStarting), and connects to it only to
	// answer it. In a session, such a node says when it is ready.
	Starting Set = 1 << 30
	// startingMark is that mark. Like leavingMark, it is never part of an agreement.
	startingMark Set = 1 << 31
	// checksumsMark is a challenge's mark of an acceptor that wants checksums (OfferChecksums). It is never part of an agreement.
	checksumsMark Set = 1 << 29
	// Faults means that the peer understands wire.CodeFault.
	Faults Set = 1 << 24
	// Sequence means that batches are numbered and the receiver restores their order, so one actor's messages can use several rails.
	Sequence Set = 1 << 44
	// QuickGets means that the data of a small get may carry its verdict (wire.FlagFinal), even if the get has been canceled.
	QuickGets Set = 1 << 40
	// EarlyResults means that the result of a get may arrive before its data, and may be followed by an error.
	EarlyResults Set = 1 << 42
	// BackgroundGets means that the request of a get may say that its reply yields to other transfers.
	BackgroundGets Set = 1 << 43
	// Packs means that one frame may carry, or ask for, many pieces of a vectored operation (wire.PutPack, GetList and GetPack).
	Packs Set = 1 << 25
	// QuietBeats means that the peer expects fast heartbeats only while an answer is overdue, and that replies to pings may share a write.
	QuietBeats Set = 1 << 41
	// Clocks means that Acks and Beats carry their sender's clock, which shows how long they have queued.
	Clocks Set = 1 << 45
	// Copies means that a numbered message may arrive more than once. Only v0.7.0 offers it. In Without, its name stands for Recalls.
	Copies Set = 1 << 46
	// Recalls means that the peer gives up the frames of a late connection when it is asked to (wire.Recall).
	Recalls Set = 1 << 47
	// EarlyRetire means that a generation's final count may be sent before its HCA is fenced (wire.FlagUnfenced).
	EarlyRetire Set = 1 << 52
	// PendingKeys means that a request for a remote key may be answered before the region is registered (wire.FlagPending).
	PendingKeys Set = 1 << 53
	// RDMAProbes means that a probe on a verbs connection may go on to test a queue pair. It depends on Paths.
	RDMAProbes Set = 1 << 54
	// SplitKeys means that a region may have several remote keys, each for one piece of it. It depends on PendingKeys.
	SplitKeys Set = 1 << 55
	// EarlyFences means that the peer tests its HCA when it is asked to, and fences the connection if that gets no response. It depends
	// on Recalls.
	EarlyFences Set = 1 << 56
)

var known = []struct {
	bit  Set
	name string
}{
	{Negotiation, "negotiation"},
	{Paths, "paths"},
	{Roles, "roles"},
	{Ports, "ports"},
	{TargetCredit, "target-credit"},
	{Budget, "memory-budget"},
	{WaitChains, "wait-chains"},
	{RingReturn, "ring-return"},
	{Faults, "faults"},
	{Links, "links"},
	{Leaving, "leaving"},
	{EarlyGoodbye, "early-goodbye"},
	{LastCall, "last-call"},
	{DecodeAcks, "receipts"},
	{Starting, "starting"},
	{Sequence, "sequence"},
	{Clocks, "clocks"},
	{Recalls, "recalls"},
	{QuickGets, "quick-gets"},
	{EarlyResults, "early-results"},
	{BackgroundGets, "background-gets"},
	{Packs, "packs"},
	{QuietBeats, "quiet-beats"},
	{EarlyRetire, "early-retire"},
	{PendingKeys, "pending-keys"},
	{RDMAProbes, "rdma-probes"},
	{SplitKeys, "split-keys"},
	{EarlyFences, "early-fences"},
}

// All returns every feature of this release.
func All() (all Set) {
	for _, f := range known {
		all |= f.bit
	}
	return all
}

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

// Without returns All less the named features.
func Without(names []string) (Set, error) {
	set := All()
	for _, name := range names {
		bit := byName(name)
		if bit == 0 {
			return 0, fmt.Errorf("unknown feature %q (known: %s)", name, All())
		}
		set &^= bit
	}
	if !set.Has(Negotiation) {
		return 0, nil
	}
	if !set.Has(TargetCredit) {
		set &^= Budget
	}
	if !set.Has(Budget) {
		set &^= WaitChains
	}
	if !set.Has(EarlyGoodbye) {
		set &^= LastCall
	}
	if !set.Has(LastCall) {
		set &^= DecodeAcks
	}
	if !set.Has(PendingKeys) {
		set &^= SplitKeys
	}
	if !set.Has(Recalls) {
		set &^= EarlyFences
	}
	if !set.Has(Paths) {
		set &^= Roles | Ports | RDMAProbes
	}
	return set, nil
}

func byName(name string) Set {
	if name == "copies" { // a program that has turned them off wants nothing sent again before a failover
		return Recalls
	}
	for _, f := range known {
		if f.name == name {
			return f.bit
		}
	}
	return 0
}
