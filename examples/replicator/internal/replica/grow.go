package replica

import (
	"fmt"
	"slices"
	"time"
)

// A new size is agreed on only after every running member has allocated the space. A member that found none afterwards could store no
// further write, and the size cannot be taken back.

// holdStalls is how long a reservation lasts without being renewed, in units of Settings.Stall. It has to outlast a change of primary.
const holdStalls = 20

// reservation is space that this member holds for a size that is not agreed on yet.
type reservation struct {
	size    uint64 // 0: none
	until   time.Duration
	done    bool
	failure string
	asker   Stream // the primary and its epoch
}

// growth is a primary's attempt to enlarge the volume.
type growth struct {
	request  Reconfigure
	reserved map[Name]bool
	renew    time.Duration // when the members are asked next
	expires  time.Duration // it is given up then, unless the request is repeated
	failure  error         // reported to the request until it expires
}

// reserveFor handles a primary's request for space. Size 0 releases it.
func (m *Member) reserveFor(from Name, q Hold) {
	r := &m.reservation
	switch {
	case q.Epoch < m.state.Promised:
		return
	case q.Size == 0:
		m.release()
		return
	case q.Size != r.size:
		*r = reservation{size: q.Size}
		m.emit(Reserve{max(q.Size, m.set.Size)})
	}
	r.until, r.asker = m.now+holdStalls*m.set.Stall, Stream{Peer: from, Epoch: q.Epoch}
	m.answerHold()
}

func (m *Member) reserved(in Reserved) {
	if r := &m.reservation; r.size != 0 && in.Size >= r.size && !r.done {
		r.done, r.failure, r.until = true, in.Err, m.now+holdStalls*m.set.Stall
		m.answerHold()
	}
}

func (m *Member) answerHold() {
	r := &m.reservation
	switch answer := (Held{r.asker.Epoch, r.size, r.failure}); {
	case !r.done:
	case r.asker.Peer != m.set.Self:
		m.send(r.asker.Peer, answer)
	case m.out != nil:
		m.out.held(m.set.Self, answer)
	}
}

// release frees the reserved space that the volume has not grown into.
func (m *Member) release() {
	if m.reservation.size > m.set.Size {
		m.emit(Reserve{m.set.Size})
	}
	m.reservation = reservation{}
}

// beginGrowth starts or prolongs the attempt that a request asks for.
func (p *primary) beginGrowth(q Reconfigure) {
	if p.growth == nil {
		p.growth = &growth{request: q, reserved: make(map[Name]bool)}
	}
	p.growth.expires = p.m.now + 4*p.m.set.Stall
	p.grow()
}

// grow takes the next step of the attempt in progress.
func (p *primary) grow() {
	m, g := p.m, p.growth
	switch {
	case g == nil:
		return
	case g.request.Size <= m.set.Size || m.now > g.expires && p.transition == nil:
		p.growth = nil
		return
	case g.failure != nil:
		return
	case m.now >= g.renew:
		g.renew = m.now + m.set.Retry
		p.askForSpace(g.request.Size)
	}
	ready := g.reserved[m.set.Self] && g.failure == nil
	for _, x := range p.peers {
		ready = ready && (g.reserved[x.name] || !x.reserves())
	}
	if c, err := p.plan(g.request); ready && err == nil {
		p.beginTransition(c)
	}
}

// reserves reports whether the peer has to hold the space. A member that is down grows when it returns.
func (x *peer) reserves() bool {
	return slices.Contains(x.p.m.up, x.name) && (x.stage >= planning || !x.stalled())
}

func (p *primary) askForSpace(size uint64) {
	for _, x := range p.peers {
		if p.m.knows(x.name) {
			p.m.send(x.name, Hold{p.epoch, size})
		}
	}
	p.m.reserveFor(p.m.set.Self, Hold{p.epoch, size})
}

// held takes a member's answer. Once the size may have been proposed, it is too late to refuse it.
func (p *primary) held(from Name, h Held) {
	g := p.growth
	if g == nil || h.Epoch != p.epoch || h.Size != g.request.Size || g.failure != nil {
		return
	}
	if g.reserved[from] = h.Err == ""; h.Err != "" && p.transition == nil {
		g.failure, g.expires = fmt.Errorf("%s cannot allocate the space: %s", from, h.Err), p.m.now+2*p.m.set.Stall
		p.askForSpace(0)
	}
}

// growthRefusal returns why a request for a larger size cannot go on now, or nil.
func (p *primary) growthRefusal(q Reconfigure) error {
	switch g := p.growth; {
	case g == nil || q.Size <= p.m.set.Size:
		return nil
	case g.request != q:
		return ErrBusy
	default:
		return g.failure
	}
}

// grow enlarges the image, unless it is that large already.
func (m *Member) grow(size uint64) {
	if size > m.set.Size {
		m.set.Size, m.grownAt = size, m.ticket()
		m.emit(Grow{m.grownAt, size})
	}
}

// sendSize has the member grow before any item that needs the new size: it may learn the roster later than the primary.
func (x *peer) sendSize() {
	if size := x.p.m.set.Size; x.size < size {
		x.size = size
		x.put(Item{Kind: GrowItem, Extent: size / x.p.m.set.Extent}, nil)
	}
}
