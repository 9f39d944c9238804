package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/rma"
	"railyard/supervision"
)

const (
	firstAttempt          = 500 * time.Millisecond            // after this, a starting member reports why it is not connected
	firstRetry, lastRetry = 15 * time.Second, 2 * time.Minute // a Failed member's pause doubles between these
	maxDrain              = 2 * time.Minute                   // for a removed member's open calls
)

// rank is one member, across its restarts. Owner: Group.mu, except for Rank and Address, which never change.
type rank struct {
	Member
	cancel    context.CancelFunc
	running   *incarnation // nil while there is no actor
	obstacle  string       // why it was last slow to connect
	listings  int          // its addresses in the finder's list
	hasFailed bool         // it has been Failed since it was last live
	// While it is Failed, final means that no attempt can succeed, or none is made, until the session finalIn ends, if that is not nil.
	final   bool
	finalIn *endpoint.Endpoint
}

// failedForGood reports whether waiting for the member is pointless.
func (r *rank) failedForGood() bool {
	return r.State == Failed && r.final && (r.finalIn == nil || r.finalIn.Err() == nil)
}

// callable returns the member's actor if it is live, and otherwise nil.
func (r *rank) callable() *incarnation {
	if r.State != Live || r.running.ctx.Err() != nil {
		return nil
	}
	return r.running
}

func (r *rank) status() Member {
	m := r.Member
	if r.State == Live {
		m.PID, m.Version = actor.NewPID(r.running.pid.Address, r.running.pid.Id), r.running.version
	}
	return m
}

// notLive has only the text of the last failure, whose outcome is not that of the call.
func (r *rank) notLive() error {
	switch { // the error of a connection or a spawn names the address
	case r.State == Live:
		return fmt.Errorf("%w at %s (it has just failed)", ErrNotLive, r.Address)
	case r.Err != nil:
		return fmt.Errorf("%w (%s: %s)", ErrNotLive, r.State, r.Err.Error())
	case r.State == Starting && r.obstacle != "":
		return fmt.Errorf("%w (%s: %s)", ErrNotLive, r.State, r.obstacle)
	}
	return fmt.Errorf("%w at %s (%s)", ErrNotLive, r.Address, r.State)
}

// incarnation is one actor of a rank.
type incarnation struct {
	rank      *rank
	ctx       context.Context    // ends with the actor or the rank
	pid, host *actor.PID         // host is nil for a kind without a Store
	via       string             // see hostID
	session   *endpoint.Endpoint // nil on the owner's node
	maxPeers  int                // that of its node, or 0 if it is unknown or not set

	// Owner of the rest: Group.mu.
	version   uint64             // the last that it has handled
	target    uint64             // the version that its node is fetching, or is about to
	fetching  *plan              // that of its open offer, or nil
	have      int                // the bytes of that offer which its node has reported
	abandon   context.CancelFunc // ends that offer
	behind    int                // counts down from staysBehind, where it is set when a version comes before it has handled the last
	calls     int                // open ones
	overdue   time.Time          // until then, a call that its caller gave up counts as open
	polled    time.Time          // when the host was sent the poll that it has yet to answer, or zero
	roundTrip time.Duration
	received  uint64 // the bytes that had come from its node when that was last heard
	heard     time.Time
}

func defaultPolicy() supervision.Policy {
	standard, _ := supervision.Default(supervision.DefaultConfig{}, rand.NewPCG(rand.Uint64(), rand.Uint64())) // the zero config is valid
	return supervision.PolicyFunc(func(h supervision.History, f supervision.Failure, now time.Duration) supervision.Directive {
		d := standard.Decide(h, f, now)
		if d.Action != supervision.Restart {
			d.Action = supervision.Reroute
		}
		return d
	})
}

// supervise keeps an actor running for a rank, until ctx ends or the policy gives up.
func (g *Group) supervise(ctx context.Context, r *rank) {
	var record supervision.Record
	for pause := firstRetry; ctx.Err() == nil; {
		g.mu.Lock()
		version, retry := g.current.ctx, g.heals && r.State == Failed
		g.mu.Unlock()
		in, stop, err := g.spawn(ctx, r)
		if err == nil {
			err = g.explain(in, g.feed(in, func() {
				record.Up(time.Since(g.began))
				pause = firstRetry
			}))
		}
		d := g.retire(ctx, in, &record, err, retry)
		g.drain(in)
		stop()
		switch d.Action {
		case supervision.Restart:
			sleep(ctx, d.Delay)
		case supervision.Reroute:
			g.awaitRetry(ctx, version, in, pause)
			pause = min(2*pause, lastRetry)
		default:
			return
		}
	}
}

// drain waits until a removed member has answered its calls.
func (g *Group) drain(in *incarnation) {
	ctx, cancel := context.WithTimeout(g.ctx, maxDrain)
	defer cancel()
	for ctx.Err() == nil && g.owesAnswers(in) {
		sleep(ctx, pollEvery)
	}
}

// owesAnswers reports whether a removed member must stay. Its old version must not take the room of a successor on its node.
func (g *Group) owesAnswers(in *incarnation) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	successor := func(r *rank) bool { return r.State != Removed && r.Address == in.rank.Address }
	if in.rank.State != Removed || in.calls == 0 {
		return false
	}
	return in.version == g.current.offer.Version || !slices.ContainsFunc(g.ranks, successor)
}

// awaitRetry waits until a session begins that a member's failure was not part of. In a group that heals, it also returns after the pause,
// or when the version ends that was current at the member's start.
func (g *Group) awaitRetry(ctx, version context.Context, in *incarnation, pause time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if g.heals {
		defer context.AfterFunc(version, cancel)()
		defer time.AfterFunc(pause, cancel).Stop()
	}
	returned := (in.session == nil || await(ctx, in.session.Done(), nil)) && g.connect(ctx, in.rank.Address) != nil
	if !returned {
		<-ctx.Done()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if returned || version.Err() != nil {
		g.revive(in.rank)
	}
}

// revive gives a Failed member a fresh start, because the cause may have gone. Called with the lock held.
func (g *Group) revive(r *rank) {
	if g.heals && r.State == Failed {
		g.setState(r, Restarting, r.Err)
	}
}

// spawn starts an incarnation as the child of a link, an actor that also watches each PID that it is sent. stop waits until both have
// ended, so that the rank's next actor does not overlap with this one.
func (g *Group) spawn(ctx context.Context, r *rank) (in *incarnation, stop func(), err error) {
	in = &incarnation{rank: r}
	root, address, spawned, gone := g.node.ActorSystem().Root, r.Address, make(chan error, 1), make(chan struct{})
	brief, cancelBrief := context.WithTimeout(ctx, firstAttempt)
	defer cancelBrief()
	in.session, err = g.node.Connect(brief, address)
	if errors.Is(err, context.DeadlineExceeded) {
		g.mu.Lock()
		r.obstacle = err.Error()
		g.mu.Unlock()
		in.session, err = g.node.Connect(ctx, address)
	}
	if errors.Is(err, endpoint.ErrOwnAddress) {
		address = g.node.Address()
	} else if err != nil {
		return in, func() {}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	link := root.SpawnPrefix(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			actors.Await(c, func(ctx context.Context) (*actor.PID, error) { return g.node.SpawnLinked(ctx, c, address, g.cfg.Kind) },
				func(child *actor.PID, err error) {
					in.pid = child
					spawned <- err
				})
		case *actor.PID:
			c.Watch(m)
		case *actor.Terminated:
			cancel()
		case *actor.Stopped:
			close(gone)
		}
	}), "group-link")
	in.ctx = ctx
	stop = func() {
		cancel()
		root.Stop(link)
		await(context.Background(), gone, g.node.Done())
	}
	select {
	case err = <-spawned:
	case <-ctx.Done():
		return in, stop, ErrExited
	}
	if err == nil && in.session != nil {
		err = in.session.Err() // the child may belong to a later session
	}
	if err != nil || !strings.HasSuffix(in.pid.Id, hostSuffix) {
		return in, stop, err
	}
	in.host, in.pid = in.pid, actor.NewPID(in.pid.Address, in.pid.Id+"/"+memberName)
	in.via = cmp.Or(strings.Join(g.node.PeerAddresses(in.host.Address), ","), in.host.Address)
	began, join := time.Now(), request{Op: opJoin, Group: g.id, Rank: r.Rank}
	joined, err := call(ctx, g.node, in.host, join.encode(nil))
	if err != nil {
		return in, stop, g.explain(in, err)
	}
	in.maxPeers = joined.Peers
	in.roundTrip = min(time.Since(began), silentAfter) // an outage must not pass for the path's delay
	in.shortenRoundTrip()
	root.Send(link, in.pid)
	return in, stop, nil
}

// explain returns why an incarnation has ended, or err if it has not.
func (g *Group) explain(in *incarnation, err error) error {
	if in.ctx.Err() == nil {
		return err
	}
	if in.host != nil && (in.session == nil || in.session.Err() == nil) {
		ctx, cancel := context.WithTimeout(g.ctx, abandonAfter)
		defer cancel()
		_, err := call(ctx, g.node, in.host, request{Op: opExplain}.encode(nil))
		if class := classOf(err); class == supervision.Bug || class == supervision.Path { // a panic, or the node is shutting down
			return err
		}
	}
	if in.session != nil && in.session.Err() != nil {
		return in.session.Err()
	}
	return ErrExited
}

func classOf(err error) supervision.Class {
	switch {
	case errors.As(err, new(*supervision.PanicError)), errors.Is(err, ErrExited), errors.Is(err, actors.ErrSpawnFailed):
		return supervision.Bug
	case errors.Is(err, actors.ErrUnknownKind), errors.Is(err, actors.ErrNotAllowed), errors.Is(err, rma.ErrUnsupported):
		return supervision.Peer
	case errors.Is(err, rma.ErrNoRoute), errors.Is(err, rma.ErrEndpointDown), errors.Is(err, rma.ErrPeerRestarted):
		return supervision.Path
	}
	return supervision.Transient
}

// retire applies the policy to a failure, unless ctx has ended, and fails the broadcast that waits for the member.
func (g *Group) retire(ctx context.Context, in *incarnation, record *supervision.Record, err error, retry bool) supervision.Directive {
	r, d, state := in.rank, supervision.Directive{Action: supervision.Stop}, Failed
	if g.node.Ending() { // that is no failure of the member, which is Removed when the node has ended
		g.mu.Lock()
		defer g.mu.Unlock()
		g.current.settle(r.running, rma.Unknown(err))
		return d
	}
	f := supervision.Failure{Rail: fmt.Sprintf("%s[%d]", g.cfg.Kind, r.Rank), Local: g.node.Address(), Remote: r.Address,
		Class: classOf(err), Err: err, At: time.Since(g.began)}
	if retry && (f.Class == supervision.Bug || f.Class == supervision.Peer) { // a Failed member gets one attempt at a time
		d.Action = supervision.Reroute
	} else if ctx.Err() == nil {
		history := record.Failed(f, f.At)
		history.Reachable = f.Class == supervision.Bug
		d = g.cfg.Policy.Decide(history, f, f.At)
		if d.Action == supervision.Restart {
			state = Restarting
		}
		if state == Failed || f.Class == supervision.Bug {
			g.node.ActorSystem().Logger().Warn("group member failed", "member", f.Rail, "node", r.Address, "state", state, "error", err)
		}
	}
	g.mu.Lock()
	r.final, r.finalIn = true, nil
	if d.Action == supervision.Reroute { // it is tried again in the node's next session, and in a group that heals also before
		r.final, r.finalIn = f.Class == supervision.Peer || !g.heals && f.Class != supervision.Path, in.session
	}
	if state == Restarting && r.State == Restarting && in.pid == nil && f.Class != supervision.Bug {
		r.Err = err // the restart has not reached the node, which is still the same failure
	} else {
		g.setState(r, state, err)
	}
	g.current.settle(r.running, rma.Unknown(err))
	r.running = nil
	g.mu.Unlock()
	if d.Action == supervision.Escalate {
		g.end(fmt.Errorf("%w by its policy: %s: %s", ErrStopped, f.Rail, err.Error()))
	}
	return d
}
