package grain

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/internal/base/cause"
)

// maxWaiting bounds the requests that a member relays at once, and those that wait for one grain's start.
const maxWaiting = 1024

// caller is an ActivationRequest that has yet to be answered.
type caller struct {
	*cluster.ActivationRequest
	sender *actor.PID
	eager  bool // see eagerHeader
}

// answer gives a caller the grain's PID. Without one, it passes the request on or says why.
func (p *placement) answer(to caller, pid *actor.PID, err error) {
	if member, relays := p.relayTo(to, err); relays {
		select {
		case p.relays <- struct{}{}:
			go p.relay(p.claims.current, to, member)
			return
		default:
		}
	}
	p.respond(to, pid, err)
}

// relayTo reports whether a request that has failed here is passed on, and returns the member to ask. One that is still stopping the
// grain knows whether that takes messages.
func (p *placement) relayTo(from caller, err error) (member string, relays bool) {
	if holder, ok := errors.AsType[stillStopping](err); ok && string(holder) != p.node.Address() && from.GetRequestId() == direct {
		return string(holder), true
	}
	if err != nil && p.shouldRelay(from) {
		return p.claims.current.owner(from.GetClusterIdentity()), true
	}
	return "", false
}

// shouldRelay reports whether this member takes over the search for a grain that it cannot start. A caller's view may stay outdated for
// long, and never shows who is leaving. disthash does not ask again.
func (p *placement) shouldRelay(from caller) bool {
	self, v, id := p.node.Address(), p.claims.current, from.GetClusterIdentity()
	switch from.GetRequestId() {
	case relayed:
		return false
	case direct: // a member that is not in its own view knows less than its caller, and disthash would start a grain that is still here
		owner := v.owner(id)
		return v.has(self) && owner != self && owner != "" && p.grains[keyOf(id)] == nil
	default:
		return true
	}
}

func (p *placement) relay(v *ownView, from caller, member string) {
	defer func() { <-p.relays }()
	ctx, cancel := context.WithTimeout(context.Background(), relayLimit)
	defer cancel()
	var pid *actor.PID
	var err error
	if id := from.GetClusterIdentity(); from.GetRequestId() == direct { // its sender asks again by itself
		defer context.AfterFunc(v.ctx, cancel)()
		pid, err = p.activate(ctx, member, id, relayed, from.eager)
	} else {
		pid, err = p.find(ctx, id, false)
	}
	p.respond(from, pid, err)
}

// respond sends the reply in the form that the caller understands.
func (l *lookup) respond(to caller, pid *actor.PID, err error) {
	var reply any = &cluster.ActivationResponse{Pid: pid, Failed: err != nil}
	if mark := to.GetRequestId(); err != nil && (mark == direct || mark == relayed) {
		reply = cause.New(err.Error()) // only the text: the kinds would describe this node
	}
	l.cluster.ActorSystem.Root.Send(to.sender, reply)
}
