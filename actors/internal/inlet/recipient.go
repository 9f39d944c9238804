package inlet

import (
	"context"
	"math"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// deadLetterID is the id of protoactor's dead letter process.
const deadLetterID = "deadletter"

// Recipient is a local process as flow control sees it: an actor, a router, or anything else in the registry.
type Recipient struct {
	node    *Node
	id      string
	process actor.Process
	actor   *actor.ActorProcess // nil: it has no mailbox
	box     protoactor.Mailbox
	// prompt means that a rail's reader may post to it. Any other recipient gets its messages from a relay.
	prompt, router bool
	followed       atomic.Bool // see hand
	tracked        atomic.Bool // see track
	routees        atomic.Pointer[routees]
	origins        local.Origins // its inlet, or that of its router
}

// routees are the local actors behind a router, at a point in time.
type routees struct {
	all, bounded []*Recipient
	ids          map[string]bool
	at           time.Time
}

const (
	routeesFresh = 100 * time.Millisecond
	routeesWait  = time.Second
)

func newRecipient(n *Node, id string, p actor.Process) *Recipient {
	r := &Recipient{node: n, id: id, process: p, box: protoactor.MailboxOf(p)}
	r.actor, _ = p.(*actor.ActorProcess)
	if r.actor == nil {
		r.router = protoactor.IsRouter(p)
		return r
	}
	local.TracePanics(id, p)
	own, _ := r.box.Box.(*Inbox)
	r.prompt = r.box.Prompt
	if own != nil && r.prompt && own.workers.Load() == nil {
		own.workers.Store(n.Workers.Queue())
	}
	return r
}

// track has an actor report the messages that it leaves behind. It is repeated for one that is still being spawned.
func (r *Recipient) track() {
	if r.actor != nil && !r.tracked.Load() {
		r.tracked.Store(local.TrackStop(r.actor))
	}
}

// gone reports whether the process has left the registry, or will never start.
func (r *Recipient) gone() bool {
	if r.actor != nil {
		return local.Gone(r.node.System, r.id, r.actor)
	}
	now, ok := r.node.System.ProcessRegistry.GetLocal(r.id)
	return !ok || !r.is(now) || r.node.System.IsStopped() && r.box.Spawning()
}

// is reports whether p is the recipient's process.
func (r *Recipient) is(p actor.Process) bool {
	if t := reflect.TypeOf(p); t.Kind() != reflect.Pointer { // it may not be comparable
		return t == reflect.TypeOf(r.process)
	}
	return p == r.process
}

// unprocessed returns an upper bound of the posted messages that are not processed.
func (r *Recipient) unprocessed() (n int) {
	if r.gone() { // a mailbox may keep its messages when its actor stops
		return 0
	}
	if r.actor != nil {
		return r.box.Unprocessed()
	}
	if behind := r.routees.Load(); behind != nil {
		for _, routee := range behind.all {
			n += routee.unprocessed()
		}
	}
	return n
}

func (r *Recipient) position() protoactor.Position {
	if own, ok := r.box.Box.(*Inbox); ok {
		return protoactor.Position{Index: own.processed.Load(), Size: math.MaxInt64}
	}
	return r.box.Position()
}

// full reports whether the next user message may meet a bounded mailbox that is full.
func (r *Recipient) full() bool {
	if behind := r.routees.Load(); behind != nil {
		for _, routee := range behind.bounded {
			if routee.full() {
				return !r.gone()
			}
		}
	}
	return r.box.Full() && !r.gone()
}

// findRoutees asks a router for its routees, unless it has just done so. It blocks. Reading the router's own list would race with changes.
func (r *Recipient) findRoutees() {
	last := r.routees.Load()
	if !r.router || last != nil && time.Since(last.at) < routeesFresh {
		return
	}
	found := &routees{ids: map[string]bool{r.id: true}}
	if !found.collect(r) && last != nil {
		*found = *last
	}
	found.at = time.Now()
	r.routees.Store(found)
}

// collect adds a router's actors, through nested routers, and reports whether the router answered.
func (t *routees) collect(r *Recipient) bool {
	if r.gone() {
		return false
	}
	n := r.node
	ctx, done := context.WithTimeout(context.Background(), routeesWait)
	defer done()
	pids, ok := protoactor.Routees(func(request any) (any, error) { return n.Ask(ctx, n.System.NewLocalPID(r.id), request) })
	for _, pid := range pids {
		p, alive := n.System.ProcessRegistry.GetLocal(pid.GetId())
		if !alive || !n.IsLocal(pid.Address) || t.ids[pid.Id] {
			continue
		}
		t.ids[pid.Id] = true
		routee := newRecipient(n, pid.Id, p)
		routee.origins = r.origins
		if routee.router {
			t.collect(routee)
			continue
		}
		if routee.actor != nil {
			local.TrackRoutee(routee.actor, r.origins)
		}
		t.all = append(t.all, routee)
		if routee.box.Capacity() > 0 {
			t.bounded = append(t.bounded, routee)
		}
	}
	return ok
}

// Send posts a user message that was addressed to id, as a local sender would.
func (r *Recipient) Send(id string, message any) {
	system := r.node.System
	if r.id == deadLetterID || r.gone() {
		r.countLoss(message)
		system.DeadLetter.SendUserMessage(system.NewLocalPID(id), message)
		return
	}
	h := r.hand(message)
	defer h.Done()
	switch middleware := protoactor.RootMiddleware(system.Root); {
	case middleware != nil || h.To != actor.Process(r.actor):
		protoactor.Deliver(system.Root, middleware, system.NewLocalPID(r.id), h.To, message)
	case r.box.Movable():
		r.box.PostAndMove(message, r.node.Workers.Queue())
	default:
		r.box.Box.PostUserMessage(message)
	}
}

// countLoss counts a peer's message for an actor that has stopped since it was admitted. A relay does that itself.
func (r *Recipient) countLoss(message any) {
	if !r.prompt {
		return
	}
	if peer, remote := r.origins.Sender(message); remote {
		local.Incidents.Left(r.node.System, r.id, peer)
	}
}

// hand is local.Hand. That has nothing more to do once the actor is followed, and would cost a rail's reader several cache misses.
func (r *Recipient) hand(message any) local.Handover {
	if r.followed.Load() {
		return local.Handover{To: r.process}
	}
	r.track()
	h := local.Hand(r.node.System, r.id, r.process, message)
	if h.Followed {
		r.followed.Store(true)
	}
	return h
}

// Expect precedes posting messages to the recipient's Inbox.
func (r *Recipient) Expect(messages []any) {
	for _, m := range messages {
		r.hand(m).Done()
	}
}

// sendSystem is send for a system message. The dead letter process answers a Watch with Terminated.
func (r *Recipient) sendSystem(id string, message any) {
	system := r.node.System
	_, stop := message.(*actor.Stop)
	switch {
	case r.id == deadLetterID || r.gone():
		if _, moot := message.(*actor.Unwatch); !moot {
			system.DeadLetter.SendSystemMessage(system.NewLocalPID(id), message)
		}
	case stop: // given the bare message, a router would tell its watchers and keep running
		r.process.Stop(system.NewLocalPID(r.id))
	default:
		r.process.SendSystemMessage(system.NewLocalPID(r.id), message)
	}
}

// Prompt reports whether a rail's reader may post to the recipient.
func (r *Recipient) Prompt() bool { return r.prompt }

// Inbox returns the recipient's mailbox if it is an Inbox, or else nil.
func (r *Recipient) Inbox() *Inbox {
	box, _ := r.box.Box.(*Inbox)
	return box
}
