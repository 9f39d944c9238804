package replica

import (
	"slices"
	"time"
)

// phase is how far a primary is.
type phase uint8

const (
	deposed phase = iota
	asking        // which member is ahead
	opening       // until the epoch's first record is at a quorum, and all before it
	open
)

// primary is what a member has besides while the roster names it. Owner: the Member.
type primary struct {
	m     *Member
	epoch uint64
	phase phase
	stood uint64 // ticket of the own promise
	peers []*peer

	first   uint64 // the epoch's first record
	commit  uint64 // acknowledged at the level. Invariant: only rises
	hard    uint64 // the same of flushes
	recent  []Record
	bytes   int // in recent
	unacked int // bytes in recent that are above commit

	queue   []Write // that wait for their turn
	writes  []answerable
	flushes []answerable
	reads   []Read // that wait for a lease
	reading []Read // in the store
	parked  []parked
	seen    []answerable // read, and waiting for what they may have seen

	proposed time.Duration // not again before
	recorded time.Duration // its tenure, and not again before
	ticked   time.Duration
	differs  uint64 // extents that were found to differ
	streams  uint64 // opened so far

	arbiter       arbiter
	handover      handover
	transition    *transition // nil: none
	growth        *growth     // nil: none
	sample        latencySample
	round         *round // nil: none
	rounds        uint64
	repaired      int // own extents, since the latest verification began
	verifications uint64
}

// answerable is an operation that is answered when the log is at a quorum up to a record.
type answerable struct {
	op, sequence uint64
	hard         bool
}

// stand makes the member the primary that the roster wants, as soon as its promise to an older one allows.
func (m *Member) stand() {
	r := &m.roster
	if r.Primary != m.set.Self || m.out != nil || m.now < m.leased || m.disk.aside || !m.state.Identity.settled() {
		return
	}
	if r.Epoch <= m.state.Promised { // it was, and has forgotten what it did: that epoch is over
		if m.now >= m.asked {
			m.asked = m.now + m.set.Retry
			m.emit(Propose{Command{Epoch: r.Epoch, Primary: m.set.Self}})
		}
		return
	}
	stood := m.promise(r.Epoch)
	p := &primary{m: m, epoch: r.Epoch, phase: asking, stood: stood, proposed: m.now, ticked: m.now}
	m.out = p
	m.retryFlaws()
	p.followRoster()
}

// stepDown ends the member's time as primary. What was not acknowledged is unknown.
func (m *Member) stepDown() {
	p := m.out
	if p == nil {
		return
	}
	m.out, p.phase = nil, deposed
	for _, peer := range p.peers {
		peer.abandon()
		if m.knows(peer.name) {
			m.send(peer.name, Release{p.epoch})
		}
	}
	for _, r := range p.parked {
		m.emit(Answer{r.Op, ErrDeposed})
	}
	for _, list := range [][]answerable{p.writes, p.flushes, p.seen} {
		for _, a := range list {
			m.emit(Answer{a.op, ErrDeposed})
		}
	}
	for _, list := range [][]Read{p.reads, p.reading} {
		for _, r := range list {
			m.emit(Answer{r.Op, ErrDeposed})
		}
	}
	for _, w := range slices.Concat(p.arbiter.release(m.now), p.queue) {
		m.emit(Answer{w.Op, ErrNotPrimary})
	}
}

// consider decides once enough members have promised: a write that was acknowledged is at one of them at least.
func (p *primary) consider() {
	m := p.m
	if p.phase != asking || m.synced < p.stood {
		return
	}
	lead, last := p.furthest()
	missing := 0 // members that may have helped to acknowledge something after last
	for _, n := range m.roster.InSync {
		if s := p.stands(n); !s.Knows || s.Epoch != p.epoch || last.Before(s.Last) {
			missing++
		}
	}
	switch {
	case missing >= m.roster.Quorum() || lead == "" || last.Before(m.state.Lineage.committed()):
	case lead != m.set.Self:
		if m.now >= p.proposed {
			p.proposed = m.now + m.set.Retry
			m.emit(Propose{Command{Epoch: p.epoch, Primary: lead}})
		}
	default:
		p.phase = opening
		p.first = last.Sequence + 1
		if !m.state.Whole {
			m.seal(p.epoch)
		}
		p.recordTenure()
		p.sequence(Write{})
		for _, peer := range p.peers {
			peer.retry = 0
			peer.goOn()
		}
	}
}

// furthest returns the in-sync member that can take over with the newest record, preferring this one, or "" if none can.
func (p *primary) furthest() (lead Name, last Position) {
	for _, n := range p.m.roster.InSync {
		s := p.stands(n)
		if s.Whole && s.Epoch == p.epoch && (lead == "" || last.Before(s.Last) || n == p.m.set.Self && s.Last == last) {
			lead, last = n, s.Last
		}
	}
	return lead, last
}

// stands tells what a member has answered.
func (p *primary) stands(n Name) Stand {
	if n == p.m.set.Self {
		return p.m.standing(p.epoch)
	}
	for _, peer := range p.peers {
		if peer.name == n {
			return peer.stand
		}
	}
	return Stand{}
}

// standing returns the member's answer to Ask, which is valid once its state is durable.
func (m *Member) standing(epoch uint64) Stand {
	if m.state.Whole {
		return Stand{epoch, true, true, m.last}
	}
	return Stand{epoch, m.state.Intact, m.state.Filled, m.state.Floor}
}

// floor is the newest record that may have been acknowledged: all before the epoch's first, and what has been since.
func (p *primary) floor() Position {
	return p.m.state.History.position(max(p.commit, p.first-1))
}
