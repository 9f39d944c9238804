package group

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rma"
)

const (
	// maxInline is the most data that travels inside each member's offer, which saves the round trips of a get.
	maxInline = 16 << 10
	// pollEvery is the time between polls of a member that has not finished. Each member of the group adds a millisecond.
	pollEvery = 40 * time.Millisecond
	// A node that has been silent for silentAfter is in no team, and after abandonAfter a broadcast no longer waits for it.
	silentAfter, abandonAfter = 250 * time.Millisecond, 1500 * time.Millisecond
	// A team finishes in any order, so a member that has been late counts as behind until it has handled so many versions in time.
	staysBehind = 4
	// The pause before a version is offered again doubles from minPause to maxPause.
	minPause, maxPause = 250 * time.Millisecond, 10 * time.Second
)

// Broadcast makes a message, which may be nil, and the memory of the refs the group's current version. Each member gets it as a
// [*Version], and so does one that starts later, before it is live. Nodes pass the memory on while they receive it, so this one sends it
// about once. The message, and up to 16 KiB of memory, go to each member separately.
//
// Concurrent broadcasts take turns. Each first copies the message and the memory, and keeps that copy until the next version. If this
// fails, nothing changes. Whatever the result, the caller may reuse both afterwards.
//
// It then waits until each member has handled the version or failed, and returns nil or their [Errors]:
//
//   - rma.ErrOutcomeUnknown: ctx or the member has ended, or only nodes that have been silent for 1.5 s were left ([ErrSilent]).
//     The member may have the version, and otherwise still gets it, unless a later one replaces it first.
//   - [ErrNotLive]: the rank has no actor, or has yet to recover from [Failed]. It gets the current version before it is live.
//   - rma.ErrUnsupported: the kind has no [Store].
//   - Any other, such as rma.ErrLimit for a full pool: the member keeps its older version, and is offered the current one until it has it.
func (g *Group) Broadcast(ctx context.Context, message any, refs ...rma.Ref) error {
	return g.broadcast(ctx, 0, message, refs)
}

// BroadcastQuorum is like [Group.Broadcast], but returns as soon as quorum members have handled the version, or no longer can. In that
// case the error wraps [ErrTooFew]. The others go on receiving it, and in a series each gets some versions.
func (g *Group) BroadcastQuorum(ctx context.Context, quorum int, message any, refs ...rma.Ref) error {
	if quorum < 1 {
		return errQuorum
	}
	return g.broadcast(ctx, quorum, message, refs)
}

// publication is the owner's side of a version.
type publication struct {
	ctx        context.Context // ends with the group, or with the next version
	cancel     context.CancelFunc
	offer      request
	plan       *plan
	tail       []byte         // follows the offer's line
	inline     []byte         // the encoded offer, if it contains the data
	deliveries sync.WaitGroup // the open offers, which keep the copy; none is added after ctx has ended

	// Owner of the rest: Group.mu.
	readers []*actor.PID          // the hosts that may still be reading the copy by RDMA, although their offers have ended
	pending map[*incarnation]bool // the members that the caller waits for
	results tally
	ready   chan struct{} // closed when the results are decided
}

// settle records a member's result, and reports whether the caller was waiting for it.
func (p *publication) settle(in *incarnation, err error) bool {
	if !p.pending[in] {
		return false
	}
	before := p.results.decided(len(p.pending))
	delete(p.pending, in)
	p.results.add(in.rank.Rank, err)
	if !before && p.results.decided(len(p.pending)) {
		close(p.ready)
	}
	return true
}

func (g *Group) broadcast(ctx context.Context, quorum int, message any, refs []rma.Ref) error {
	select {
	case g.broadcasting <- struct{}{}:
		defer func() { <-g.broadcasting }()
	case <-ctx.Done():
		return fmt.Errorf("group: nothing was broadcast: %w", ctx.Err())
	}
	p := &publication{pending: make(map[*incarnation]bool), results: tally{quorum: quorum, failed: Errors{}}, ready: make(chan struct{}),
		plan: new(plan)}
	p.ctx, p.cancel = context.WithCancel(g.ctx)
	size, err := g.snapshot(ctx, p, message, refs)
	if err == nil {
		err = g.publish(p, size)
	}
	if err != nil {
		p.cancel()
		return fmt.Errorf("group: nothing was broadcast: %w", cmp.Or(g.Err(), err))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	heard := func(in *incarnation) bool { return !in.silentFor(abandonAfter) }
	for members := len(p.pending); len(p.pending) > 0; {
		cause := ctx.Err()
		if p.results.decided(len(p.pending)) {
			cause = context.Canceled
		} else if len(p.pending) < members && !slices.ContainsFunc(slices.Collect(maps.Keys(p.pending)), heard) {
			cause = ErrSilent // if none has finished, this node may be the one that is cut off
		}
		if cause != nil {
			for in := range p.pending {
				p.settle(in, rma.Unknown(cause))
			}
			break
		}
		g.mu.Unlock()
		await(ctx, time.After(pollEvery), p.ready)
		g.mu.Lock()
	}
	return p.results.verdict()
}

// silentFor reports whether a poll is unanswered, and nothing at all has come from the node for that long. On a slow link, a poll can wait
// much longer behind the data. Called with the lock held.
func (in *incarnation) silentFor(limit time.Duration) bool {
	if in.session == nil || in.polled.IsZero() || time.Since(in.polled) < pollEvery {
		return false
	}
	var received uint64
	for _, rail := range in.session.Rails() {
		received += rail.BytesIn
	}
	if received != in.received {
		in.received, in.heard = received, time.Now()
	}
	return time.Since(in.heard) > limit+2*in.roundTrip
}

// shortenRoundTrip takes the round trips of the rails, since those of calls include the time that the host has needed.
func (in *incarnation) shortenRoundTrip() {
	if in.session == nil {
		return
	}
	if shortest, _ := roundTripsOf(in.session); shortest > 0 {
		in.roundTrip = min(in.roundTrip, shortest)
	}
}

// publish makes p the current version.
func (g *Group) publish(p *publication, size int) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.Err(); err != nil {
		return err
	}
	var members []*incarnation
	for i, r := range g.ranks {
		g.revive(r)
		switch in := r.running; {
		case r.State == Removed:
		case in == nil || in.ctx.Err() != nil:
			p.results.add(i, r.notLive())
		case in.host == nil:
			p.results.add(i, fmt.Errorf("kind %q at %s is not from group.Store.Kind%.0w", g.cfg.Kind, r.Address, rma.ErrUnsupported))
		case g.heals && r.hasFailed: // a retry must not hold up the caller
			p.results.failed[i], members = r.notLive(), append(members, in)
		default:
			p.pending[in], members = true, append(members, in)
		}
	}
	p.offer.Version = g.current.offer.Version + 1
	g.current.cancel()
	g.replaceOffers(members, p.offer.Version, size)
	if p.offer.Origin == nil {
		p.inline = p.offer.encode(p.tail)
	} else {
		for _, in := range members {
			in.shortenRoundTrip()
		}
		p.plan = newPlan(p.offer.Version, size, g.ranks, nil)
		p.offer.MaxPiece = p.plan.pieceSize()
	}
	g.current = p
	return nil
}

// feed keeps a member at the current version, until it ends. It returns an error if the member cannot get its first one.
func (g *Group) feed(in *incarnation, up func()) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	in.rank.running = in
	for pause := minPause; in.ctx.Err() == nil; {
		p, retry := g.current, (<-chan time.Time)(nil)
		switch err := g.deliver(in, p); {
		case err == nil:
			p.settle(in, nil)
			if in.rank.State != Live {
				up()
				g.setState(in.rank, Live, nil)
			}
		case in.ctx.Err() != nil || p.ctx.Err() != nil:
		case !p.settle(in, err) && pause == minPause && in.rank.State == Live:
			g.node.ActorSystem().Logger().Warn("group member missed a broadcast", "kind", g.cfg.Kind, "rank", in.rank.Rank, "error", err)
			fallthrough
		case in.rank.State == Live:
			retry, pause = time.After(pause), min(2*pause, maxPause)
		default:
			return fmt.Errorf("getting version %d: %w", p.offer.Version, err)
		}
		g.mu.Unlock()
		await(in.ctx, retry, p.ctx.Done())
		g.mu.Lock()
		if g.current != p {
			pause = minPause
		}
	}
	return nil
}

// deliver offers a version to a member's host, and waits for the result. Called with the lock held, which it releases meanwhile.
func (g *Group) deliver(in *incarnation, p *publication) error {
	if in.host == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(in.ctx)
	defer cancel()
	p.deliveries.Add(1)
	defer p.deliveries.Done()
	defer time.AfterFunc(pollEvery, func() { g.poll(ctx, in, p) }).Stop()
	offer, encoded := p.offer, p.inline
	in.target, in.fetching, in.have, in.abandon = offer.Version, p.plan, 0, cancel
	if encoded == nil {
		offer.Role = p.plan.roleOf(in, g.ranks)
	}
	g.mu.Unlock()
	if encoded == nil {
		encoded = offer.encode(p.tail)
	}
	_, err := call(ctx, g.node, in.host, encoded)
	g.mu.Lock()
	in.fetching = nil
	if err == nil {
		in.version = offer.Version
		if p.ctx.Err() == nil {
			in.behind = max(in.behind-1, 0)
		}
	} else if ctx.Err() != nil && in.have < p.plan.size && usesRDMA(in.session) {
		p.readers = append(p.readers, in.host)
	}
	return err
}

// replaceOffers ends the open offers in favor of a new version. A member that is behind would never get any if that went on, so it first
// finishes its copy, unless the new one is shorter. Only the previous version and the oldest are kept for that. Called with the lock held.
func (g *Group) replaceOffers(members []*incarnation, version uint64, size int) {
	oldest := version
	for _, in := range members {
		if in.fetching != nil && in.behind > 0 {
			oldest = min(oldest, in.target)
		}
	}
	for _, in := range members {
		if in.fetching != nil && in.needs(size) && in.behind > 0 && (in.target == oldest || in.target == version-1) {
			in.behind = staysBehind
			continue
		}
		in.target = version
		if in.fetching != nil {
			in.abandon()
			in.fetching, in.behind = nil, staysBehind
		}
	}
}

// needs reports whether a member lacks at most size bytes of its open offer, or less if it is silent. A live one that has all is only busy.
func (in *incarnation) needs(size int) bool {
	left := in.fetching.size - in.have
	return (left < size || left == size && !in.silentFor(silentAfter)) && (left > 0 || in.rank.State != Live)
}

// poll asks a host for its progress, until ctx ends. The last poll outlasts ctx, so that a dead node is known to be
// silent when the next broadcast begins.
func (g *Group) poll(ctx context.Context, in *incarnation, p *publication) {
	for interval := time.Duration(0); sleep(ctx, interval); {
		g.mu.Lock()
		interval = pollEvery + time.Duration(len(g.ranks))*time.Millisecond
		if in.polled.IsZero() {
			in.polled = time.Now()
			g.mu.Unlock()
			answer, err := call(in.ctx, g.node, in.host, request{Op: opPoll, Version: p.offer.Version}.encode(nil))
			g.mu.Lock()
			if err == nil && ctx.Err() == nil {
				in.roundTrip = min(in.roundTrip, time.Since(in.polled))
				in.have = answer.Have
				if p.ctx.Err() != nil && in.fetching != nil && !in.needs(p.plan.size) {
					in.abandon()
				}
			}
			in.polled = time.Time{}
		}
		g.mu.Unlock()
	}
}
