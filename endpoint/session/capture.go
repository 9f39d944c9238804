package session

import (
	"slices"

	"railyard/internal/mem"
	"railyard/rma"
	"railyard/wire"
)

// With Terms.Unlocked, Fill only reserves scratch memory for the payloads that are copied. Capture copies and checksums them.

const (
	// lockedCopy is the size up to which copying under the lock is cheaper than arranging to copy without it.
	lockedCopy = 256
	// maxCaptured bounds the reserved bytes of one plan, so that they are still in the CPU cache when the kernel reads them.
	maxCaptured = 256 << 10
)

// capture is one payload to copy. The plan pins op.
type capture struct {
	op     *Op
	source []byte
	region *rma.Region // of source, if it answers a get
	// run is scratch as the plan names it, and at the payload's position there. Scratch may move until filler.flush sets run.
	run    []byte
	at     int
	failed bool
}

// defers reports whether a small payload of n bytes is left to Capture.
func (g *Generation) defers(n int) bool { return g.unlocked && (n > lockedCopy || g.sums) }

// reserve extends scratch for a payload. With checksums, scratch must end with the payload's header.
func (f *filler) reserve(o *Op, source []byte) {
	tx := &f.g.tx
	if f.g.sums {
		tx.scratch = wire.AppendSums(tx.scratch)
	}
	at := len(tx.scratch)
	tx.scratch = slices.Grow(tx.scratch, len(source))[:at+len(source)]
	tx.captures = append(tx.captures, capture{op: o, source: source, region: o.region(), at: at})
	f.reserved += len(source)
}

// anchorCaptures binds the newest captures to the memory that scratch now has.
func (tx *writeHalf) anchorCaptures() {
	for i := len(tx.captures) - 1; i >= 0 && tx.captures[i].run == nil; i-- {
		tx.captures[i].run = tx.scratch
	}
}

// Capture completes the plan that Fill has made under Terms.Unlocked. The writer calls it without the lock. If it returns false a source
// was revoked or unreadable: none of the plan may be written, and Wrote must be told of 0 bytes.
func (g *Generation) Capture() bool {
	ok := true
	for i := range g.tx.captures {
		c := &g.tx.captures[i]
		body := c.run[c.at:][:len(c.source)]
		if !c.copyTo(body) {
			c.failed, ok = true, false
		} else if g.sums {
			wire.PutSums(c.run[c.at-wire.SummedHeader:], wire.Sum(0, body))
		}
	}
	return ok
}

func (c *capture) copyTo(body []byte) bool {
	if c.region != nil {
		if !c.region.Enter() {
			return false
		}
		defer c.region.Leave()
	}
	return mem.Copy(body, c.source)
}

// endCaptures fails the operations that Capture could not read.
func (g *Generation) endCaptures() {
	for i := range g.tx.captures {
		if c := &g.tx.captures[i]; c.failed {
			g.s.fault(c.op)
		}
	}
	clear(g.tx.captures)
	g.tx.captures = g.tx.captures[:0]
}

// shrink frees what a busy period has grown.
func (tx *writeHalf) shrink() {
	if !tx.writing && cap(tx.scratch) > idleScratch {
		tx.scratch, tx.captures = nil, nil
	}
}
