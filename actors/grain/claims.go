package grain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/emptypb"

	"railyard/actors"
	"railyard/actors/internal/clustering"
	"railyard/actors/internal/clusterpb"
)

// maxViews bounds the views that a member remembers since the last one that all have confirmed.
const maxViews = 16

// claims decides which grains a member may start.
//
// After each change of its view, a member asks every other what that claims. Each asks only after its own change, so of two members that
// both take a grain for theirs, the later one sees the other's claim.
//
// Owner: the placement actor.
type claims struct {
	self    string // this member's address
	quorum  int    // 0 if the provider has none
	current *ownView
	// settled starts with the last view that all its members have confirmed, and has those since. It is nil if that is too long ago.
	settled []*view
	// open has the members that have not confirmed the current view. A claim is nil until its member answers.
	open map[string]*claim
}

// answer is the result of one poll. Its claim is nil if the member has confirmed the view.
type answer struct {
	asked  *ownView
	member string
	claim  *claim
}

// change makes v the current view, and leaves the members that must be polled in open.
func (c *claims) change(v *ownView) {
	c.current = v
	if len(c.settled) == maxViews {
		c.settled = nil
	}
	if c.settled != nil {
		c.settled = append(c.settled, v.view)
	}
	c.open = make(map[string]*claim)
	for address := range v.members {
		if address != c.self && v.has(c.self) {
			c.open[address] = nil
		}
	}
	c.settle()
}

func (c *claims) note(a *answer) {
	if a.asked != c.current {
		return
	}
	c.open[a.member] = a.claim
	if a.claim == nil {
		delete(c.open, a.member)
	}
	c.settle()
}

func (c *claims) settle() {
	if len(c.open) == 0 && c.holdsQuorum() {
		c.settled = []*view{c.current.view}
	}
}

// holdsQuorum reports whether the view has enough members that one of them knows of any other that runs grains. When members leave, this
// one's lease outlasts that.
func (c *claims) holdsQuorum() bool { return len(c.current.members) >= c.quorum }

// obstacle returns why another member may be running a grain that is this member's in the current view, or nil if none can be.
func (c *claims) obstacle(id *cluster.ClusterIdentity) error {
	foreign := func(v *view) bool { return v.owner(id) != c.self }
	if c.settled != nil && !slices.ContainsFunc(c.settled, foreign) {
		return nil
	}
	if !c.holdsQuorum() {
		return fmt.Errorf("only %d of the %d members for a quorum are left", len(c.current.members), c.quorum)
	}
	for member, claim := range c.open {
		switch {
		case claim == nil:
			return fmt.Errorf("%s has not answered whether it runs the grain", member)
		case claim.anyStopping || claim.stopping[id.AsKey()]:
			return fmt.Errorf("%s is still stopping grains", member)
		case claim.owner(id) == member:
			return fmt.Errorf("%s takes itself for the grain's owner", member)
		}
		if stranger := claim.stranger(c.current.view, id.GetKind()); stranger != "" {
			return fmt.Errorf("%s takes %s for a member", member, stranger)
		}
	}
	return nil
}

// poll asks a member for its claim, until it confirms the view v or that ends.
func (l *lookup) poll(v *ownView, member string) {
	deadLetters := 0 // in a row
	for pause := firstPause; ; pause = min(2*pause, lastPoll) {
		ctx, cancel := context.WithTimeout(actors.FailFast(v.ctx), findLimit)
		reply, err := actors.Ask[*clusterpb.Claim](ctx, l.node, actor.NewPID(member, clustering.ClaimsID), new(emptypb.Empty))
		cancel()
		if _, refused := errors.AsType[*actors.RefusedError](err); errors.Is(err, actor.ErrDeadLetter) && !refused {
			deadLetters++
		} else {
			deadLetters = 0
		}
		a := &answer{asked: v, member: member}
		switch {
		case err == nil:
			if claim := decodeClaim(reply); !claim.confirms(v.view) {
				a.claim = claim
			}
		case deadLetters > 1: // it uses disthash, or has no grains yet; a single one may mean that its node has begun to shut down
		case errors.Is(err, actors.ErrNotAllowed): // so does an earlier release with Config.Allow
			l.hooks.Log.Warn("a member refuses to say which grains it runs, so they may run twice",
				zap.String("member", member), zap.Error(err))
		default:
			a = nil
		}
		if a != nil {
			l.cluster.ActorSystem.Root.Send(l.placement, a)
		}
		if a != nil && a.claim == nil || !l.wait(v.ctx, v, pause) {
			return
		}
	}
}
