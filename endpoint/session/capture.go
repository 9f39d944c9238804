package session

import (
	"slices"

	"railyard/internal/base/mem"
	"railyard/rma"
	"railyard/wire"
)

// Fill only reserves scratch memory for small payloads. Capture then copies and checksums them without the lock.

const (
	// lockedCopy is the size up to which copying under the lock is cheaper than arranging to copy without it.
	lockedCopy = 256
	// maxCaptured bounds the reserved bytes of one plan, so that they are still in the CPU cache when the kernel reads them.
	maxCaptured = 256 << 10
)

// capture is one payload to copy into scratch. The plan pins op.
type capture struct {
	op     *Op
	source []byte
	pack   pack // replaces source, if it has pieces
	size   int
	region *rma.Region // holds source, in the reply to a get
	// The destination is scratch[at:]. Appending may move the plan's scratch, so this is nil until those bytes are in the vector.
	scratch []byte
	at      int
	failed  bool
}

// defersCopy reports whether a small payload of n bytes is left to Capture.
func (p *writePlan) defersCopy(n int) bool { return n > lockedCopy || p.g.sums }

// reserve extends scratch for a payload that Capture will copy. With checksums, scratch must end with the payload's header.
func (p *writePlan) reserve(o *Op, source []byte) { p.reserveBody(o, len(source)).source = source }

// reserveBody is reserve for n bytes whose source the caller sets.
func (p *writePlan) reserveBody(o *Op, n int) *capture {
	if p.g.sums {
		p.scratch = wire.AppendSums(p.scratch)
	}
	at := len(p.scratch)
	p.scratch = slices.Grow(p.scratch, n)[:at+n]
	p.captures = append(p.captures, capture{op: o, size: n, region: o.source, at: at})
	p.reserved += n
	return &p.captures[len(p.captures)-1]
}

// anchorCaptures binds the newest captures to the scratch memory that has just been added to the vector.
func (p *writePlan) anchorCaptures() {
	for i := len(p.captures) - 1; i >= 0 && p.captures[i].scratch == nil; i-- {
		p.captures[i].scratch = p.scratch
	}
}

// Capture completes the plan that Fill has made. The writer calls it without the lock. If it returns false, a source
// was revoked or unreadable: none of the plan may be written, and Wrote must be called with 0 bytes.
func (g *Generation) Capture() bool { return g.plan.capture() }

func (p *writePlan) capture() bool {
	ok := true
	for i := range p.captures {
		c := &p.captures[i]
		body := c.scratch[c.at:][:c.size]
		if !tryLeased(c.region, func() { c.fill(body) }) {
			c.failed, ok = true, false
		} else if p.g.sums {
			wire.PutSums(c.scratch[c.at-wire.SummedHeader:], wire.Sum(0, body))
		}
	}
	return ok
}

func (c *capture) fill(body []byte) {
	if c.pack.pieces != nil {
		c.pack.gather(body)
	} else {
		copy(body, c.source)
	}
}

// copyLeased copies a payload, holding the lease of its region unless that is nil, and reports whether it could.
func copyLeased(dst, payload []byte, region *rma.Region) bool {
	return tryLeased(region, func() { copy(dst, payload) })
}

func tryLeased(region *rma.Region, access func()) bool {
	if region != nil {
		if !region.Enter() {
			return false
		}
		defer region.Leave()
	}
	return mem.Try(access)
}

// endCaptures fails the operations that Capture could not read, and forgets the captures.
func (p *writePlan) endCaptures() {
	for i := range p.captures {
		if c := &p.captures[i]; c.failed {
			p.g.s.ops.fault(c.op)
		}
	}
	clear(p.captures)
	p.captures = p.captures[:0]
}
