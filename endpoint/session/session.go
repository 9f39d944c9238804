package session

import (
	"errors"
	"time"

	"railyard/internal/feature"
	"railyard/internal/sched"
	"railyard/rma"
	"railyard/wire"
)

// Session is the protocol state between two node incarnations: one epoch.
//
// Owner: the endpoint; every method is called under its lock.
type Session struct {
	cfg     Config
	regions *rma.Table
	now     time.Duration // the latest `now` that came in
	// gathering: something has been queued since a writer last came.
	gathering bool
	// identity tells this session from all others.
	identity *Identity
	protocol feature.Protocol

	lanes   []*Lane // by wire.RailID; nil where a rail is unknown
	fx      []Effect
	closed  error // not nil: the session is over, and why
	goodbye bool  // no new work is taken
	bye     bool  // ours has been asked for: it is said on every lane, and on those that come
	// peerLeft: the peer's goodbye has come.
	peerLeft bool

	waves  waves
	bodies []*Op // large messages in flight

	parsing bool // inside Generation.parse

	callers callers

	workAt time.Duration // when there was work last, of either side
	// smallAt is when a small message or operation last went to the peer: see bulkLimit.
	smallAt time.Duration
	due     bool // a deadline may have come nearer
	// heardOf: some rail is heard; silentAt is when the last one fell silent.
	heardOf  bool
	silentAt time.Duration
	stats    Stats

	send   messageSender
	recv   messageReceiver
	origin initiator
	target targetState
	pool   pools
	sched  sched.Scheduler
}

// Stats counts what a session did, for metrics and tests.
type Stats struct {
	MessagesSent, MessagesReceived     uint64
	PutsCompleted, Canceled, Refused   uint64
	Retired, ReroutedFrames            uint64
	ReroutedBytes, BytesIn, BytesOut   uint64
	ChunksDiscarded, LateFramesDropped uint64
	// MessagesReordered counts messages that arrived before their turn.
	MessagesReordered uint64
	// FallbackBytes counts the payload of puts that a one-sided rail sent in its stream because the peer could not register the region.
	FallbackBytes uint64
	// PutTimes and GetTimes are of those that ended well, from their start; MessageTimes of one message at a time on each rail,
	// from when it was queued until the peer had it.
	PutTimes, GetTimes, MessageTimes Times
}

// Errors that only a session reports; those of operations are rma's.
var (
	// ErrFenced ends a generation's connection: nothing more of it is applied.
	ErrFenced = errors.New("session: connection retired")
	// ErrProtocol is wrapped by every error about what the peer sent.
	ErrProtocol = errors.New("session: protocol violation by the peer")
)

// EffectKind says what an Effect asks for.
type EffectKind uint8

// The effects that the owner carries out, in order, after it has released its lock.
const (
	// Nothing: its owner has carried it out already.
	Nothing EffectKind = iota
	// Completed: Op has ended with Err (nil: success); exactly one for each operation.
	Completed
	// Offered: send Op to Gen's transport, for Accept. Op may stand for several (Op.Members). Inline is as for Wake.
	Offered
	// Withdrawn: tell Gen's transport that Op was taken back (rail.Cancel).
	Withdrawn
	// Wake: Gen's writer has work and the write token; Inline where it may be written by the caller.
	Wake
	// Killed: Gen has been fenced by the session; end its connection. Err says why.
	Killed
	// Quiet: Gen is fenced and no bracket of it is open any more; its final count is fixed.
	Quiet
	// Settled: both final counts of Gen are known; its unapplied work has moved on.
	Settled
	// LaneUp: the lane takes work from now on over Gen.
	LaneUp
	// Room: senders that were told ErrWindowFull may try again.
	Room
	// PeerLeft: the peer said goodbye; once. Err is nil or says why.
	PeerLeft
	// MapWanted: register Region for Gen's card (Region.Map), and answer with Gen.Mapped.
	MapWanted
	// Unmap: Release Mapping.
	Unmap
	// Undelivered: Message of ours is not known to have arrived, and will not be sent again; Err says why. Unless Err is
	// rma.ErrOutcomeUnknown, the message is never delivered.
	Undelivered
)

// Effect is one thing for the owner to do.
type Effect struct {
	Kind    EffectKind
	Gen     *Generation
	Op      *Op
	Message *Message
	Region  *rma.Region
	Mapping *rma.Mapping
	Inline  bool
	Err     error
}

// New makes the session of one epoch. Regions is the node's table: what the peer may write and read.
func New(cfg Config, regions *rma.Table) (*Session, error) {
	cfg, err := cfg.WithDefaults()
	if err != nil {
		return nil, err
	}
	return &Session{
		cfg: cfg, regions: regions, identity: new(Identity),
		send: messageSender{names: newNames(), granted: cfg.PeerWindow},
		recv: messageReceiver{
			peerNames: newNames(), grantSent: cfg.Window, holds: make(map[string]*hold), assemblies: make(map[wire.OpID]*assembly),
		},
		origin: initiator{parting: make(map[wire.OpID]*Op)},
		target: targetState{
			tombs: make(map[wire.OpID]*tombstone), tracked: make(map[wire.OpID]*tracked), serving: make(map[wire.OpID]*Op),
		},
	}, nil
}

// Config gives the configuration in force.
func (s *Session) Config() Config { return s.cfg }

// SetPeerLimits takes over what the peer said in the handshake, before the first lane is up.
func (s *Session) SetPeerLimits(window, maxMessage uint64) {
	if window > s.send.granted || s.send.reserved == 0 {
		s.send.granted = window
	}
	s.cfg.PeerWindow, s.cfg.PeerMaxMessage = window, maxMessage
}

// Stats gives the counters so far.
func (s *Session) Stats() Stats { return s.stats }

// Moment gives the time of what waits to be written, where something does: what goes out with it is of the same moment, and to ask a clock
// takes a tenth of the time of a small message. False: ask.
func (s *Session) Moment() (now time.Duration, ok bool) { return s.now, s.gathering }

// Sent is how many messages have been put on their way: one that is being sent counts as soon as it is in the books, so that Close
// gives it back.
func (s *Session) Sent() uint64 { return s.stats.MessagesSent }

// Effects hands over what is to be done; the slice given becomes the next list's memory. What it held, the caller has cleared.
func (s *Session) Effects(reuse []Effect) []Effect {
	fx := s.fx
	s.fx = reuse[:0]
	return fx
}

// HasEffects is a cheap look whether Effects would give anything.
func (s *Session) HasEffects() bool { return len(s.fx) > 0 }

// Content tells that neither Effects nor DeadlineMoved would say anything.
func (s *Session) Content() bool { return !s.HasEffects() && !s.due }

func (s *Session) effect(e Effect) { s.fx = append(s.fx, e) }

// completed is the effect that comes by the million. It is written where it stands: a processor waits for what is copied right after it was
// written in smaller parts.
func (s *Session) completed(o *Op, err error) {
	s.fx = append(s.fx, Effect{})
	e := &s.fx[len(s.fx)-1]
	e.Kind, e.Op, e.Err = Completed, o, err
}

// Lane gives the record of a rail, made at the first call.
func (s *Session) Lane(id wire.RailID) *Lane {
	for int(id) >= len(s.lanes) {
		s.lanes = append(s.lanes, nil)
	}
	if s.lanes[id] == nil {
		l := &Lane{s: s, ID: id}
		l.path, s.lanes[id] = s.sched.Add(int(id), l.backlog), l
	}
	return s.lanes[id]
}

// ValuePeerNames has value make the Value of each name of the peer's: it is there before anybody else sees the name.
func (s *Session) ValuePeerNames(value func() any) { s.recv.peerNames.value = value }

// Operations is the number of operations of ours that have not completed, large messages among them.
func (s *Session) Operations() int { return s.origin.ops.len() }

// Open tells whether anything of ours is under way: operations, messages, or unsettled generations.
func (s *Session) Open() bool {
	if s.origin.ops.len() > 0 || len(s.origin.parting) > 0 || len(s.origin.forget) > 0 {
		return true
	}
	for _, c := range s.send.channels {
		if c.flight.len()+c.waiting.len() > 0 {
			return true
		}
	}
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			if g.outstanding() {
				return true
			}
		}
	}
	return false
}

// OpenOps is how many operations are open.
func (s *Session) OpenOps() int { return s.origin.ops.len() }

// Identity stands for a session in memories that outlive it: it keeps nothing of the session alive.
type Identity struct{ _ byte }

// Identity returns the session's identity. It changes when the table of names starts afresh.
func (s *Session) Identity() *Identity { return s.identity }

// Closed is why the session is over; nil while it lives.
func (s *Session) Closed() error { return s.closed }

// Close ends the session and fences every generation. Open operations and unacknowledged messages fail with err, which is wrapped in
// rma.ErrOutcomeUnknown for those that have been handed to a transport, even in part.
func (s *Session) Close(now time.Duration, err error) {
	if s.closed != nil {
		return
	}
	s.now, s.closed = now, err
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range append([]*Generation(nil), l.gens...) {
			s.fence(g, err)
		}
	}
	s.failOpenWork(err)
	s.origin.cancels, s.origin.forget, s.origin.forgetAt, s.origin.owed = nil, nil, 0, nil
	s.effect(Effect{Kind: Room})
}

// Tick does what is due at now: late acknowledgements, suspects that were outlived, state that is said again.
func (s *Session) Tick(now time.Duration) {
	s.now = now
	for _, l := range s.lanes {
		if l == nil || l.current == nil || l.current.fenced {
			continue
		}
		if g := l.current; g.acks.ackAt != 0 && g.acks.ackAt <= now {
			g.acks.ackAt, g.acks.ackNow = 0, true
			s.wake(g)
		}
		s.sentence(l.current)
	}
	if s.origin.forgetAt != 0 && s.origin.forgetAt <= now {
		s.origin.forgetAt = 0
		s.forgetNow()
	}
	s.resend(now)
	if due := s.sched.Deadline(); due != 0 && due <= now {
		s.steer()
	}
}

// Yield makes the session the peer's, before the first lane is up: of two first sessions at once one yields. The peer numbers its
// rails' generations from the beginning, however many dials of ours have come to nothing.
func (s *Session) Yield() {
	s.cfg.Opener = false
	for _, l := range s.lanes {
		if l != nil {
			l.highest = 0
		}
	}
}

// DeadlineMoved tells, once, that Deadline may be earlier than it was.
func (s *Session) DeadlineMoved() bool {
	moved := s.due
	s.due = false
	return moved
}

// Deadline is when Tick wants to be called next; 0: no need.
func (s *Session) Deadline() time.Duration {
	var d time.Duration
	earliest := func(t time.Duration) {
		if t != 0 && (d == 0 || t < d) {
			d = t
		}
	}
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		if l.current != nil && !l.current.fenced {
			earliest(l.current.acks.ackAt)
			earliest(l.current.end.graceEnd)
		}
		for _, g := range l.gens {
			earliest(g.end.retireAt)
		}
	}
	for _, c := range s.origin.cancels {
		earliest(c.at)
	}
	earliest(s.origin.forgetAt)
	earliest(s.sched.Deadline())
	return d
}
