package rma

import (
	"errors"
	"slices"

	"railyard/internal/base/mem"
)

// ErrFault means that memory of the operation could not be read or written, at this node or at the peer: for example a mapping that is
// read-only, or whose file was truncated. Part of the data may have been transferred; nothing lands afterwards, and nobody is notified.
//
// Other operations continue. If a put was partly sent when its source became unreadable, its rail has to reconnect, and the other traffic
// on that rail is sent again. A message cannot fail in this way: if the node cannot read it, the session ends. So copy mapped data before
// you send it as a []byte message.
//
// It is also the error if a range spans two joined buffers, and the sender was given a marshaled [Key] instead of the [Ref].
var ErrFault = errors.New("the region's owner cannot access its memory (is a mapped file truncated or read-only?)")

// Probe reports whether the sealed plan may be written. It reads both ends of each source, which finds a truncated mapping before the
// header of its frame is sent. If it returns false the caller reports 0 bytes written.
func (g *Gather) Probe() bool {
	sealed := !slices.ContainsFunc(g.Sums, func(x Sum) bool { return !x.Known })
	if sealed && (len(g.Bufs)+len(g.Places) == 1 || mem.Try(g.touchSources)) {
		return true
	}
	g.Acquire()
	defer g.Release()
	g.FindFaults(0, g.size)
	return false
}

func (g *Gather) touchSources() {
	pins := g.Pins
	for i, b := range g.Bufs {
		if len(pins) > 0 && pins[0].Index == i { // it needs a lease, and can be padded at any point
			pins = pins[1:]
			continue
		}
		mem.TouchEnds(b)
	}
	for i := range g.Places {
		mem.TouchEnds(g.Places[i].Source)
	}
}

// FindFaults marks the unreadable buffers and places among n bytes of the plan, starting at from, and reports whether it found any.
// A transport that meets a fault calls it between Acquire and Release, reports the bytes before the fault as written, and goes on.
func (g *Gather) FindFaults(from, n int) (found bool) {
	at := 0
	for i, b := range g.Bufs {
		if lo, hi := max(from-at, 0), min(from+n-at, len(b)); lo < hi && !mem.Readable(b[lo:hi]) {
			g.Unreadable, found = append(g.Unreadable, i), true
		}
		at += len(b)
	}
	for i := range g.Places {
		if p := &g.Places[i]; p.At >= from && p.At < from+n && !mem.Readable(p.Source) {
			p.Unreadable, found = true, true
		}
	}
	return found
}
