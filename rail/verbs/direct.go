//go:build linux && (amd64 || arm64) && !noverbs

package verbs

// directRead is a read bracket of the link that stays open while our HCA reads offers straight into the destinations of gets. The
// bracket keeps those gets from completing. If the connection ends first it is never closed: see rail.Direct.
type directRead struct {
	pending int // requests
	bytes   int
	// likely: the last offer's destination was registered, so the next ones are not fetched into slots ahead of their turn.
	likely bool
}

// maxDirectReads bounds the requests of one bracket.
const maxDirectReads = 64

// maxScatterToCQE is the longest read that mlx5 can deliver inside its completion: 32 bytes, or 64 with MLX5_CQE_SIZE=128. The provider
// then copies it to the request's address with the CPU, which crashes unless that address is a virtual one. Linux does not enable that for
// our queue pairs (see quirks), but no interface promises so, and such reads go through a slot.
const maxScatterToCQE = 64

// readDirect asks the link where the oldest offer goes. If that memory is registered, it reads the offer there, with those that follow
// it immediately.
func (c *Conn) readDirect() error {
	in := &c.in
	if in.waits[0].reason = copyUnregistered; c.direct == nil || in.ended() {
		return nil
	}
	if err := c.link.Want(&in.plan); err != nil {
		return err
	}
	in.direct = directRead{}
	for i := range min(len(in.waits), 1+len(in.plan.Parts), maxDirectReads) {
		a, dst, leased := &in.waits[i], in.plan.First, in.plan.Region
		if i > 0 {
			dst, leased = in.plan.Parts[i-1].Buf, in.plan.Parts[i-1].Region
		}
		if leased != nil || i > 0 && len(a.bytes) > 0 { // a lease must not wait for the network
			break
		}
		n := min(len(dst), a.left)
		if a.reason = copySmall; n <= maxScatterToCQE {
			break
		}
		var list memories
		if list, a.reason = c.inPlace(dst[:n], accessLocalWrite); list != nil {
			in.direct.likely, a.reason = true, copyReadAhead
		}
		if list == nil || int(a.asked.length) < a.left { // a part of it is on its way into slots already
			break
		}
		m, part := list.first(dst[:n])
		if n = len(part); n <= maxScatterToCQE {
			a.reason = copySmall
			break
		}
		if err := c.out.read(noSlot, n, m.request(part, a.asked.address, a.asked.key)); err != nil {
			return err
		}
		in.direct.pending++
		in.direct.bytes += n
		a.asked.address, a.asked.length = a.asked.address+uint64(n), a.asked.length-uint32(n)
		a.left, a.aimed = a.left-n, false
		if a.left > 0 || n < len(dst) {
			break
		}
	}
	if in.direct.pending == 0 {
		return c.link.Got(&in.plan, 0)
	}
	return nil
}

// readDirectDone processes the completion of a direct read. The last one closes the bracket.
func (c *Conn) readDirectDone() error {
	d := &c.in.direct
	if d.pending--; d.pending > 0 || c.state.Load() != running {
		return nil
	}
	c.kind.counters.inPlace.Add(uint64(d.bytes))
	if err := c.link.Got(&c.in.plan, d.bytes); err != nil {
		return err
	}
	return c.advance()
}
