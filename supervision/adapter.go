package supervision

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// StrategyConfig configures a [Strategy].
type StrategyConfig struct {
	// Policy is required.
	Policy Policy
	// Now returns the time since the node started. It is required.
	Now func() time.Duration
	// Record is the rail's history. The default is an empty one.
	Record *Record
	// Known, if set, supplies the rail, addresses and generation of a child that panicked with something other than a *Failure.
	Known func(child *actor.PID) Failure
	// Reachable, if set, supplies [History.Reachable].
	Reachable func() bool
	// Judge executes the directive in the supervisor's goroutine. The child stays suspended until it is restarted or stopped. The
	// default is [Perform].
	Judge func(supervisor actor.Supervisor, child *actor.PID, f Failure, d Directive)
}

// Strategy adapts a [Policy] to actor.SupervisorStrategy. It belongs to one supervising actor.
type Strategy struct{ config StrategyConfig }

var _ actor.SupervisorStrategy = (*Strategy)(nil)

// ErrStrategy means that a [StrategyConfig] lacks a required field.
var ErrStrategy = errors.New("supervision: strategy requires Policy and Now")

// NewStrategy returns a strategy, or [ErrStrategy].
func NewStrategy(c StrategyConfig) (*Strategy, error) {
	if c.Policy == nil || c.Now == nil {
		return nil, ErrStrategy
	}
	if c.Record == nil {
		c.Record = new(Record)
	}
	return &Strategy{config: c}, nil
}

// Record returns the rail's history. The supervisor calls its Up method for each new connection.
func (s *Strategy) Record() *Record { return s.config.Record }

// HandleFailure implements actor.SupervisorStrategy: it classifies, decides, publishes one
// actor.SupervisorEvent, and has the directive carried out.
func (s *Strategy) HandleFailure(system *actor.ActorSystem, supervisor actor.Supervisor,
	child *actor.PID, _ *actor.RestartStatistics, reason, message any) {
	now := s.config.Now()
	f := s.classify(child, reason, now)
	h := s.config.Record.Failed(f, now)
	s.config.Record.noteReachable(&h, s.config.Reachable != nil && s.config.Reachable())
	d := sane(s.config.Policy.Decide(h, f, now))
	system.EventStream.Publish(&actor.SupervisorEvent{
		Child: child, Reason: reason, Directive: d.Action.directive(),
	})
	switch {
	case s.config.Judge != nil:
		s.config.Judge(supervisor, child, f, d)
	case d.Action == Escalate:
		// As Perform would, but with what protoactor gave for it.
		supervisor.EscalateFailure(reason, message)
	default:
		Perform(supervisor, child, f, d)
	}
}

func (s *Strategy) classify(child *actor.PID, reason any, now time.Duration) Failure {
	known := Failure{}
	if s.config.Known != nil {
		known = s.config.Known(child)
	}
	known.At = now
	return Classify(reason, known)
}

// sane keeps a user's policy from asking for what nobody can do. Giving the rail up is the safe
// reading of an action that does not exist.
func sane(d Directive) Directive {
	if d.Action > Escalate {
		return Directive{Action: Stop, Reason: "the policy returned an unknown action: " + d.Action.String()}
	}
	d.Delay = max(0, d.Delay)
	return d
}

// Perform executes a directive for a stateless supervisor. Restart uses a timer, and does nothing if the child has stopped
// meanwhile. Reroute and Stop stop the child, and Escalate passes f to the supervisor's parent.
func Perform(supervisor actor.Supervisor, child *actor.PID, f Failure, d Directive) {
	switch d.Action {
	case Restart:
		if d.Delay <= 0 {
			supervisor.RestartChildren(child)
			return
		}
		time.AfterFunc(d.Delay, func() { supervisor.RestartChildren(child) })
	case Reroute, Stop:
		supervisor.StopChildren(child)
	case Escalate:
		supervisor.EscalateFailure(&f, nil)
	default:
		Perform(supervisor, child, f, sane(d))
	}
}

// directive is what protoactor's event says of the action.
func (a Action) directive() actor.Directive {
	switch a {
	case Restart:
		return actor.RestartDirective
	case Reroute, Stop:
		return actor.StopDirective
	case Escalate:
		return actor.EscalateDirective
	default:
		return actor.StopDirective
	}
}
