package rail

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/supervision"
	"railyard/wire"
)

// memory is what a rail actor keeps over its own restart after a bug.
//
// Owner: the rail actor's turn.
type persistentState struct {
	// record judges the rail's own lives, trials those of candidates beside a silent one.
	history, candidateHistory supervision.Record
	// wanted: Connect has come; a restarted actor dials at once.
	connectRequested bool
	// gaveUp: the policy stopped the rail.
	gaveUp bool
	// everUp and downAt tell a rejoin and its outage. restarts counts lost generations and failed dials.
	everUp   bool
	downAt   time.Duration
	restarts uint64
	// reachable: the peer is up on another rail.
	reachable bool
	// caution outlives generations, too.
	caution Caution
	// reported: RailNeverUp has been published.
	neverUpReported bool
	// last is the newest failure, for Status.
	lastFailure error
	// renamed is the configuration in force after a rename; nil: as it was made.
	renamed *Config
}

// carrier is one transport child and the line of its present life.
//
// Owner: the rail actor, but for line, which the transport loads when a life of it starts, and accepted, written
// before the message that starts that life.
type transportChild struct {
	pid     *actor.PID
	attempt atomic.Pointer[attempt]
	// accepted is the link of a connection that the peer dialed; nil: this carrier dials.
	accepted Link
	// began is when its present life did.
	startedAt time.Duration
	// live: attached, and carries work.
	live bool
	// waiting: failed, its line has ended, and it stays suspended until its next life: at due, or when
	// held, upon a hint or Connect only.
	waiting, untilHint bool
	due                time.Duration
	timer              *time.Timer
	seq                uint64
}

// railActor is one path to one peer. See the package comment for its states.
//
// Invariant: main carries the rail's work or is to carry it next; beside is a candidate for main's place, there only
// while main is and does not wait (who fails with a candidate beside it goes). No other carrier is ever restarted.
// Both are nil where the rail waits for the peer to dial.
//
// Invariant: state is Up, Suspect or Probation exactly while main is live.
type railActor struct {
	cfg        *Config
	persistent *persistentState
	log        *zap.Logger
	self       *actor.PID
	// parent is the endpoint; system sends from timers and from the supervisor's turn.
	parent *actor.PID
	system *actor.ActorSystem

	state              State
	since              time.Duration
	current, candidate *transportChild
	// leaving are carriers told to fail, whose failure has not come yet.
	superseded []*transportChild
	monitor    monitor
	ramp       Ramp
	// judges are the strategies for main and for others; judged is the child whose failure is in hand.
	strategies   [2]*supervision.Strategy
	failed       *transportChild
	sup          actor.Supervisor
	neverUpTimer *time.Timer
	// settling ends probation; settleRound tells the timer in force from older ones.
	settling    *time.Timer
	settleRound uint64
	stopping    bool
}

func newRailActor(cfg *Config, persistent *persistentState) *railActor {
	if persistent.renamed != nil {
		cfg = persistent.renamed
	}
	r := &railActor{cfg: cfg, persistent: persistent}
	r.log = r.logger()
	r.state = Connecting
	if persistent.everUp {
		r.state = Down
	}
	return r
}

func (r *railActor) logger() *zap.Logger {
	return r.cfg.Logger.With(zap.String("peer", r.cfg.Peer), zap.Uint16("rail", uint16(r.cfg.ID)),
		zap.String("local", r.cfg.Local), zap.String("remote", r.cfg.Remote))
}

// rename makes the rail one of other devices, from its next connection on. Lines that are there keep what they were made of.
func (r *railActor) rename(local, remote string) {
	cfg := *r.cfg
	cfg.Local, cfg.Remote = local, remote
	r.cfg, r.persistent.renamed = &cfg, &cfg
	r.log = r.logger()
}

// Receive implements actor.Actor.
func (r *railActor) Receive(ctx actor.Context) {
	if r.stopping && !isLifecycle(ctx.Message()) {
		r.discard(ctx.Message())
		return
	}
	switch m := ctx.Message().(type) {
	case *actor.Started:
		r.started(ctx)
	case *actor.Stopping:
		r.stop(ErrStopped)
	case *actor.Restarting:
		r.stop(errRestarted)
	case *actor.Stopped, *actor.Terminated:
	case *Connect:
		r.persistent.connectRequested = true
		r.connect(ctx)
	case *Accepted:
		r.accept(ctx, m)
	case *Retire:
		r.retire(m)
	case *DialBeside:
		r.dialBeside(ctx)
	case *LinkHint:
		r.linkChanged(ctx, m.Up)
	case *PeerHearsNothing:
		r.onPeerHearsNothing()
	case *Reachable:
		r.setReachable(m.Yes)
	case *Probe:
		r.probe()
	case *Describe:
		ctx.Respond(r.status())
	case *transportAttached:
		r.onAttached(m.attempt)
	case *candidateNotNeeded:
		r.onNotNeeded(m.attempt)
	default:
		r.onTimer(ctx, m)
	}
}

// timers takes the messages that the rail's own timers send. Those of a life before a restart are void.
func (r *railActor) onTimer(ctx actor.Context, message any) {
	switch m := message.(type) {
	case *healthCheckDue:
		if m.owner == r && m.seq == r.monitor.seq {
			r.checkHealth()
		}
	case *redialDue:
		if m.owner == r && m.seq == m.child.seq {
			r.redialIfNeeded(m.child)
		}
	case *settled:
		if m.owner == r && m.seq == r.settleRound && r.state == Probation {
			r.endProbation()
		}
	case *neverUpDue:
		if m.owner == r {
			r.reportNeverUp()
		}
	default:
		r.log.Warn("rail actor received an unknown message (send a pointer)",
			zap.String("type", fmt.Sprintf("%T", ctx.Message())))
	}
}

func isLifecycle(message any) bool {
	switch message.(type) {
	case *actor.Stopping, *actor.Restarting, *actor.Stopped, *actor.Terminated, *actor.Started:
		return true
	}
	return false
}

func (r *railActor) started(ctx actor.Context) {
	r.self, r.parent, r.system = ctx.Self(), ctx.Parent(), ctx.ActorSystem()
	r.since = r.cfg.Clock()
	r.initStrategies()
	if !r.persistent.everUp && !r.persistent.neverUpReported {
		r.neverUpTimer = r.after(r.cfg.ReportAfter, &neverUpDue{owner: r})
	}
	if r.persistent.connectRequested {
		r.connect(ctx)
	}
}

// after sends message to the rail itself when d has gone by.
func (r *railActor) after(d time.Duration, message any) *time.Timer {
	root, self := r.system.Root, r.self
	return time.AfterFunc(max(d, 0), func() { root.Send(self, message) })
}

// stop ends all lines before the children are stopped, so that no connection outlives the rail's decision to end.
func (r *railActor) stop(cause error) {
	r.stopping = true
	r.monitor.stop()
	for _, t := range []*time.Timer{r.neverUpTimer, r.settling} {
		if t != nil {
			t.Stop()
		}
	}
	carried := r.current != nil && r.current.live
	for _, c := range append([]*transportChild{r.current, r.candidate}, r.superseded...) {
		if c != nil {
			c.cancelRedial()
			a := c.attempt.Load()
			a.end(a.failure(cause))
		}
	}
	if carried {
		a := r.current.attempt.Load()
		r.persistent.downAt, r.persistent.lastFailure = r.cfg.Clock(), cause
		r.publish(Event{Kind: RailDown, Generation: a.generation, Cause: a.failure(cause), Class: Classify(cause),
			InFlight: a.lostBytes()})
	}
}

// refuse takes care of what a rail that is stopping is still given.
func (r *railActor) discard(message any) {
	if m, ok := message.(*Accepted); ok {
		a := acceptedAttempt(r.cfg, m)
		a.end(a.failure(ErrStopped))
	}
}

// halt stops the carrier's timer and makes what it has sent already void.
func (c *transportChild) cancelRedial() {
	c.seq++
	if c.timer != nil {
		c.timer.Stop()
	}
}

// enter changes the state. cause is for the log: why the rail is not up.
func (r *railActor) setState(s State, cause error) {
	if s == r.state {
		return
	}
	fields := []zap.Field{zap.Stringer("from", r.state), zap.Stringer("to", s)}
	if r.current != nil {
		fields = append(fields, zap.Uint64("generation", uint64(r.current.attempt.Load().generation)))
	}
	if cause != nil {
		fields = append(fields, zap.Error(cause))
	}
	r.log.Info("rail "+s.String(), fields...)
	r.state, r.since = s, r.cfg.Clock()
}

// publish fills in which rail it is.
func (r *railActor) publish(e Event) {
	e.Peer, e.Rail, e.Local, e.Remote = r.cfg.Peer, r.cfg.ID, r.cfg.Local, r.cfg.Remote
	if r.cfg.Publish != nil {
		r.cfg.Publish(e)
		return
	}
	r.cfg.Events.Publish(e)
}

func (r *railActor) notifyParent(message any) {
	if r.parent != nil {
		r.system.Root.Send(r.parent, message)
	}
}

// reportOverdue says once that a configured rail has not come up. It goes on being tried.
func (r *railActor) reportNeverUp() {
	if r.persistent.everUp || r.persistent.neverUpReported {
		return
	}
	r.persistent.neverUpReported = true
	cause := r.persistent.lastFailure
	if cause == nil {
		cause = errNotDialed
		if r.cfg.Dials {
			cause = errStillDialing
		}
	}
	r.log.Warn("rail has never connected; still retrying", zap.Error(cause))
	r.publish(Event{Kind: RailNeverUp, Cause: cause, Class: Classify(cause)})
}

// status is what the rail itself knows; the session adds rates.
func (r *railActor) status() *Status {
	now := r.cfg.Clock()
	s := &Status{
		Local: r.cfg.Local, Remote: r.cfg.Remote, ID: r.cfg.ID, Peer: r.cfg.Peer, State: r.state,
		Restarts: r.persistent.restarts, Since: now - r.since,
	}
	if r.cfg.Kind != nil {
		s.Kind = r.cfg.Kind.Name()
	}
	share := 1.0
	if c := r.current; c != nil {
		s.Generation = uint64(c.attempt.Load().generation)
		if v, ok := r.cfg.Joiner.Vitals(r.cfg.ID, wire.Generation(s.Generation)); ok && c.live {
			s.BytesInFlight, s.RoundTrip, share = v.InFlight, v.RTT, 1-v.Withheld
		}
	}
	switch r.state {
	case Up, Probation:
		s.Weight = min(r.ramp.Weight(now), share)
	case Suspect:
		s.Reason = fmt.Sprint(r.monitor.cause)
	case Connecting, Down:
		if r.persistent.lastFailure != nil {
			s.Reason = r.persistent.lastFailure.Error()
		}
	}
	return s
}
