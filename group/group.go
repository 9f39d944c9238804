package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/discovery"
	"railyard/rma"
	"railyard/supervision"
)

// Config describes a group. Only Kind is required.
type Config struct {
	// Kind is the members' name in actors.Config.Kinds on their nodes.
	Kind string
	// Addresses has the node of each member, by rank. An address may repeat, and may be this node's own.
	Addresses []string
	// Finder, if set, adds one member for each other reachable node that it lists. A rank follows its entry to another node. An unlisted
	// member leaves as after [Group.Remove]. The finder is asked every 5 s, and whenever a discovery.Changing signals. A failed lookup
	// changes nothing.
	Finder discovery.Finder
	// Owner, if set, is the actor in whose Receive Start is called. It gets each [Event] as a message, and the group ends when it stops or
	// restarts. The group is one of its children, so it gets an actor.Terminated when the group has ended.
	Owner actor.Context
	// OnEvent, if set, is called with each [Event], in order, in a goroutine of the group.
	OnEvent func(Event)
	// Policy decides what follows a member's failure. Its class is Bug if the member has panicked or exited, Peer if its node refuses the
	// kind, Path if the node is unreachable or the session has ended, and otherwise Transient.
	//
	// Restart starts the member again after the delay. Reroute leaves it [Failed] until its node's next session, and Stop until it is
	// removed. Escalate ends the group.
	// The default never gives up. A member is Failed after more than ten bugs in a minute, or if its node refuses the kind. It is then
	// tried again with each new version or session, and otherwise after 15 s, doubling up to two minutes.
	Policy supervision.Policy
}

// State is the stage of a member's life.
type State string

// The states of a member.
const (
	Starting   State = "starting"   // for the first time
	Live       State = "live"       // it has handled Joined, and takes calls; if there was a broadcast before its start, it has a version
	Restarting State = "restarting" // after a failure, for however many attempts it takes to reach its node
	Failed     State = "failed"     // it is not restarted at once, or not at all: see Config.Policy
	Removed    State = "removed"    // the rank is vacant, or the group has ended
)

// Member is the status of one rank.
type Member struct {
	Rank    int
	Address string
	State   State
	// PID is nil unless the member is live. Version is then the number of the last broadcast that it has handled, or 0.
	PID     *actor.PID
	Version uint64
	// Err is why it is restarting or has failed: a *supervision.PanicError, [ErrExited], the end of its session, or the error of its spawn
	// or of its first broadcast. When the group ends, it is [Group.Err].
	Err error
}

// Event reports that a member has changed its state, or has failed again.
type Event struct {
	Group *Group
	Member
}

// Group is a set of supervised actors. It lasts until [Group.Stop], or until its owner or its node ends. It is safe for concurrent use.
type Group struct {
	node  *actors.Node
	cfg   Config
	id    string
	began time.Time
	heals bool // it has the default policy, and so tries Failed members again

	ctx          context.Context
	cancel       context.CancelCauseFunc
	work         sync.WaitGroup // the goroutines of the ranks and the finder
	done         chan struct{}
	broadcasting chan struct{} // holds a token during each broadcast
	copies       copies

	mu sync.Mutex
	// Owner of the rest: mu.
	ranks   []*rank
	changed chan struct{} // closed and replaced with each event
	events  []Event       // yet to be reported
	owner   *actor.PID    // nil if there is none, or no longer
	current *publication  // before the first broadcast, version 0, whose offer waits for the member to start
	turn    int           // where AskOne begins its search
}

// Start starts the members in the background, and returns at once: see [Group.Wait]. Its errors wrap [ErrInvalid].
func Start(node *actors.Node, cfg Config) (*Group, error) {
	switch {
	case node == nil:
		return nil, errNilNode
	case cfg.Kind == "" || slices.Contains(cfg.Addresses, ""):
		return nil, fmt.Errorf("%w: Kind or one of Addresses is empty", ErrInvalid)
	case cfg.Owner != nil && cfg.Owner.ActorSystem() != node.ActorSystem():
		return nil, fmt.Errorf("%w: Owner is an actor of another node", ErrInvalid)
	}
	g := &Group{node: node, cfg: cfg, id: rand.Text(), began: time.Now(), heals: cfg.Policy == nil,
		current: &publication{plan: new(plan), inline: request{Op: opExplain, Joined: true}.encode(nil)},
		done:    make(chan struct{}), broadcasting: make(chan struct{}, 1), changed: make(chan struct{})}
	if g.heals {
		g.cfg.Policy = defaultPolicy()
	}
	g.ctx, g.cancel = context.WithCancelCause(context.Background())
	g.current.ctx, g.current.cancel = context.WithCancel(g.ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	var anchor *actor.PID
	if cfg.Owner != nil {
		g.owner, anchor = cfg.Owner.Self(), cfg.Owner.SpawnPrefix(actor.PropsFromFunc(g.followOwner), "group")
	}
	go func() {
		await(g.ctx, node.Done(), nil)
		g.end(fmt.Errorf("%w: %w", ErrStopped, rma.ErrShutdown)) // unless it has ended already; afterwards no work is added
		g.work.Wait()
		g.copies.recycle(nil)
		close(g.done)
	}()
	for _, address := range cfg.Addresses {
		g.add(address, nil)
	}
	if cfg.Finder != nil {
		g.work.Go(g.followFinder)
	}
	go g.reportEvents(anchor)
	return g, nil
}

var errNilNode = fmt.Errorf("%w: the node is nil", ErrInvalid)

// followOwner is the owner's child. The members are not below it, so that a missing node cannot delay the owner's restart.
func (g *Group) followOwner(c actor.Context) {
	switch c.Message().(type) {
	case *actor.Stopping, *actor.Restarting:
		g.mu.Lock()
		g.owner = nil
		g.mu.Unlock()
		g.end(fmt.Errorf("%w: its owner has ended", ErrStopped))
	}
}

func (g *Group) end(cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cancel(cause)
	for _, r := range g.ranks {
		g.setState(r, Removed, g.Err())
	}
}

// reportEvents passes on the events, and then stops the owner's child.
func (g *Group) reportEvents(anchor *actor.PID) {
	root := g.node.ActorSystem().Root
	for ended := false; !ended; {
		g.mu.Lock()
		events, changed, owner := g.events, g.changed, g.owner
		g.events, ended = nil, g.ctx.Err() != nil
		g.mu.Unlock()
		for _, e := range events {
			if owner != nil {
				root.Send(owner, e)
			}
			if g.cfg.OnEvent != nil {
				g.cfg.OnEvent(e)
			}
		}
		await(g.ctx, changed, nil)
	}
	<-g.done
	if anchor != nil {
		root.Stop(anchor)
	}
}

// setState changes the state of a rank that has not been removed. Called with the lock held.
func (g *Group) setState(r *rank, state State, cause error) {
	if r.State == Removed {
		return
	}
	r.hasFailed = state == Failed || r.hasFailed && state != Live
	r.State, r.Err = state, cause
	if state == Removed {
		r.cancel()
	}
	g.events = append(g.events, Event{g, r.status()})
	close(g.changed)
	g.changed = make(chan struct{})
}

// Add starts one more member, and returns its rank. That is the lowest vacant one, preferring one that the address had before.
func (g *Group) Add(address string) (rank int, err error) {
	if address == "" {
		return 0, fmt.Errorf("%w: the address is empty", ErrInvalid)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.Err(); err != nil {
		return 0, err
	}
	return g.add(address, nil).Rank, nil
}

// add prefers the rank of the predecessor, which may be nil. Called with the lock held, while the group has not ended.
func (g *Group) add(address string, predecessor *rank) *rank {
	i := slices.IndexFunc(g.ranks, func(r *rank) bool {
		return r.State == Removed && (r == predecessor || predecessor == nil && r.Address == address)
	})
	if i < 0 {
		i = slices.IndexFunc(g.ranks, func(r *rank) bool { return r.State == Removed })
	}
	if i < 0 {
		i, g.ranks = len(g.ranks), append(g.ranks, nil)
	}
	ctx, cancel := context.WithCancel(g.ctx)
	r := &rank{Rank: i, Address: address, cancel: cancel}
	g.ranks[i] = r
	g.setState(r, Starting, nil)
	g.work.Go(func() { g.supervise(ctx, r) })
	return r
}

// Remove vacates the ranks of the members at an address, as [Member] shows it, and returns how many there were. The others keep theirs.
//
// A removed member gets no new calls. It stops when the group's open calls to it have ended, after two minutes, or to make room for a
// newer version if its node has a member again.
func (g *Group) Remove(address string) (removed int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.ranks {
		if r.Address == address && r.State != Removed {
			g.setState(r, Removed, nil)
			removed++
		}
	}
	return removed
}

// Members returns the status of each rank.
func (g *Group) Members() (members []Member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.ranks {
		members = append(members, r.status())
	}
	return members
}

// Wait waits until at least n members are live. If ctx ends first, the error wraps [ErrTooFew] and the [Errors] of those that are not live.
//
// It returns that error at once if the group has no Finder, and too many of its members have failed for good: their nodes refuse the kind,
// or an explicit Policy does not try them again while their nodes stay connected.
func (g *Group) Wait(ctx context.Context, n int) error {
	for {
		g.mu.Lock()
		t, failed, changed := tally{quorum: n, failed: Errors{}}, 0, g.changed
		for _, r := range g.ranks {
			if r.callable() != nil {
				t.succeeded++
			} else if r.State != Removed {
				t.failed[r.Rank] = cmp.Or(r.Err, r.notLive())
			}
			if r.failedForGood() {
				failed++
			}
		}
		g.mu.Unlock()
		switch members := t.succeeded + len(t.failed); {
		case g.Err() != nil || t.succeeded >= n:
			return g.Err()
		case ctx.Err() != nil:
			return fmt.Errorf("%w: %w", ctx.Err(), t.verdict())
		case g.cfg.Finder == nil && n <= members && n > members-failed:
			return t.verdict()
		}
		await(ctx, changed, g.ctx.Done())
	}
}

// Stop ends the group, and waits for [Group.Done] until ctx ends. The members stop in either case.
func (g *Group) Stop(ctx context.Context) error {
	g.end(ErrStopped)
	if !await(ctx, g.done, nil) {
		return fmt.Errorf("group: members are still stopping: %w", ctx.Err())
	}
	return nil
}

// Done returns a channel that is closed when the group has ended, and each member has stopped or lost its session. A member that is
// cut off stops by its own node's OutageLimit.
func (g *Group) Done() <-chan struct{} { return g.done }

// Err returns nil until the group ends, and then an error that wraps [ErrStopped].
func (g *Group) Err() error { return context.Cause(g.ctx) }

// await reports whether it has received from one of the channels before ctx ended.
func await[T any](ctx context.Context, a <-chan T, b <-chan struct{}) bool {
	select {
	case <-a:
	case <-b:
	case <-ctx.Done():
		return false
	}
	return true
}

// sleep reports whether the time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool { return await(ctx, time.After(d), nil) }
