package session

import (
	"time"

	"railyard/internal/sched"
	"railyard/rma"
	"railyard/wire"
)

// Lane is the session's record of a rail: its generations and what was learned of its path.
type Lane struct {
	s  *Session
	ID wire.RailID
	// Rate is the measured rate in bytes a second; 0 until measured. It outlives a generation.
	Rate float64
	// RoundTrip and Jitter are smoothed from pings; MinRoundTrip is the least seen.
	RoundTrip, Jitter, MinRoundTrip time.Duration
	// BytesOut and BytesIn are what sockets and cards took and brought, over all generations.
	BytesOut, BytesIn uint64

	path    *sched.Path
	current *Generation   // the newest that was opened; nil: none yet
	gens    []*Generation // opened and not yet settled, oldest first
	highest wire.Generation
	// dead is the newest generation that the peer retired before it was attached here: it must not be attached any more.
	dead wire.Generation
}

// Generation is one connected life of a lane: counts, frames under way, and both halves' brackets.
type Generation struct {
	lane *Lane
	s    *Session
	ID   wire.Generation
	// User is the owner's record of the transport that carries this generation.
	User any
	// itself is what Op.on is for those that are in its queue alone. It does not change.
	itself [1]*Generation

	up       bool // takes work: older generations are settled
	suspect  bool
	fenced   bool
	quiet    bool
	leaving  bool  // our goodbye went out on it
	card     *card // one-sided; nil: a stream
	sums     bool  // every frame carries checksums
	unlocked bool  // Terms.Unlocked

	queue  sendQueue
	tx     writeHalf
	out    outstanding
	ctl    controlQueue
	rx     readHalf
	acks   ackState
	health liveness
	end    retirement

	order    ordering
	sampling sampling
}

type ping struct {
	seq uint64
	at  time.Duration
	// The generation's bytes in flight, and the lane's BytesIn, when it was sent.
	inFlight, bytesIn uint64
}

// slice is a part of a begun frame that must still be written.
type slice struct {
	b []byte
	owner
}

// owner says whose memory a buffer is; none: scratch, which the next plan uses again. copied is the memory of a copy, free when it is
// written.
type owner struct {
	op      *Op
	region  *rma.Region
	segment *segment
	copied  []byte
}

func (o *owner) scratch() bool { return o.op == nil && o.region == nil && o.segment == nil }

// Lane gives the generation's lane.
func (g *Generation) Lane() *Lane { return g.lane }

// Current gives the lane's newest generation; nil before the first.
func (l *Lane) Current() *Generation { return l.current }

// Find gives an unsettled generation by number; nil: unknown or settled.
func (l *Lane) Find(id wire.Generation) *Generation {
	for _, g := range l.gens {
		if g.ID == id {
			return g
		}
	}
	return nil
}

// Up reports whether the lane is connected and not suspect. See also Carries.
func (l *Lane) Up() bool {
	g := l.current
	return g != nil && g.up && !g.suspect && !g.fenced
}

// awaits tells whether a generation that is not here may still be attached: its dialer may be sending already.
func (l *Lane) awaits(id wire.Generation) bool {
	return id > l.dead && (l.current == nil || id > l.current.ID)
}

// NextGeneration is the number for our next dial of this rail.
func (l *Lane) NextGeneration() wire.Generation { return l.highest.Next(l.s.cfg.Opener) }

// Suspect tells whether the generation is under suspicion, and not yet cut off.
func (g *Generation) Suspect() bool { return g.suspect && !g.fenced }

// Fenced tells whether the generation has been cut off.
func (g *Generation) Fenced() bool { return g.fenced }

// Usable tells whether the generation takes work.
func (g *Generation) Usable() bool { return g.up && !g.fenced && !g.suspect }

// BytesInFlight is what was written and not yet acknowledged.
func (g *Generation) BytesInFlight() uint64 { return g.out.inFlight }

// LostBytes is what was in flight when the generation was fenced.
func (g *Generation) LostBytes() uint64 { return g.end.lost }

// ReroutedBytes is what the peer had not applied when the generation was settled, and what other lanes carry again.
func (g *Generation) ReroutedBytes() uint64 { return g.end.rerouted }

// IsQuiet tells whether the generation is fenced, no bracket of it is open, and its card is done.
func (g *Generation) IsQuiet() bool { return g.quiet }

func (g *Generation) outstanding() bool {
	return g.out.acked != g.out.sent || g.queue.segs.len() > 0 || g.queue.counted.len() > 0 || (g.fenced && !g.end.settled)
}

// live says that frames may be written on the generation.
func (g *Generation) live() bool { return !g.fenced && g.s.closed == nil }

// maxLeap bounds how far a join may raise a rail's generation, so that no peer uses the numbers up.
const maxLeap = 1 << 32

// Reserve takes a generation number for a join that is being decided, so that no lower one is
// accepted meanwhile. False: the number is not above every one joined or retired on the rail.
func (l *Lane) Reserve(id wire.Generation) bool {
	if id <= l.highest || id-l.highest > maxLeap || l.s.closed != nil {
		return false
	}
	l.highest = id
	return true
}

// FenceOlder cuts off every generation of the rail below id, and tells whether all of them are quiet. If not, a Quiet
// effect follows for each.
func (l *Lane) FenceOlder(now time.Duration, id wire.Generation, cause error) bool {
	l.s.now = now
	quiet := true
	for _, g := range append([]*Generation(nil), l.gens...) {
		if g.ID < id {
			l.s.fence(g, cause)
			quiet = quiet && g.quiet
		}
	}
	return quiet
}

// Attach opens a generation that both ends have agreed on. It takes work as soon as the older
// generations of its rail are settled. Nil: a higher generation was joined or retired meanwhile.
func (l *Lane) Attach(now time.Duration, id wire.Generation, user any) *Generation {
	return l.AttachUnder(now, id, user, Terms{})
}

// AttachUnder is Attach for a connection whose ends have agreed on something.
func (l *Lane) AttachUnder(now time.Duration, id wire.Generation, user any, terms Terms) *Generation {
	s := l.s
	s.now = now
	if s.closed != nil || id < l.highest || !l.awaits(id) {
		return nil
	}
	l.highest = id
	g := &Generation{
		lane: l, s: s, ID: id, User: user, sums: terms.Checksums, unlocked: terms.Unlocked,
		health: liveness{heard: now, answered: now}, ctl: controlQueue{creditSent: s.cfg.Window},
	}
	g.itself[0] = g
	if terms.OneSided {
		g.card = newCard()
	}
	l.current = g
	l.gens = append(l.gens, g)
	s.updateSilence()
	s.sweep()
	s.repeatUnanswered(g)
	s.raise(l)
	return g
}

// raise lets the lane's current generation take work once nothing older is unsettled.
func (s *Session) raise(l *Lane) {
	g := l.current
	if g == nil || g.up || g.fenced || l.gens[0] != g {
		return
	}
	g.up = true
	s.effect(Effect{Kind: LaneUp, Gen: g})
	l.path.Joined(s.now)
	s.steer()
	s.wake(g)
}

// wake gives the write token to the generation's writer unless it has it already.
func (s *Session) wake(g *Generation) { s.wakeInline(g, false) }

func (s *Session) wakeInline(g *Generation, inline bool) {
	if g.fenced {
		return
	}
	s.gathering = true
	if g.tx.token {
		return
	}
	g.tx.token = true
	s.fx = append(s.fx, Effect{}) // filled in place, as in completed
	e := &s.fx[len(s.fx)-1]
	e.Kind, e.Gen, e.Inline = Wake, g, inline
}
