package traffic

import (
	"time"

	"railyard/endpoint/flow/outbound"
)

// silentAddress drops packets, so an attempt to reach it outlasts the lobby's grace period. All other attempts end well within that.
const silentAddress = "10.9.9.9:1"

// outageLimit is how long a resolver tries before it gives its messages up.
const outageLimit = 2 * time.Second

// route is the resolver of one address; compare endpoint.Route.
type route struct {
	n       *node
	address string
	state   *outbound.Route
	// wake ends the pause between two attempts. hurried records a wake-up that came during an attempt.
	wake    func()
	hurried bool
}

// Address implements outbound.Owner.
func (r *route) Address() string { return r.address }

func hurry(routes []*outbound.Route) {
	for _, state := range routes {
		r := state.Owner().(*route)
		if r.hurried = r.wake == nil; !r.hurried {
			r.n.after(0, r.wake)
		}
	}
}

func (r *route) resolve() {
	if n := r.n; !n.lobby.Resolved(n.w.now, r.state) {
		r.attempt(n.w.now+outageLimit, 20*ms)
	}
}

// attempt tries to connect once. If it fails, the next attempt follows after pause.
func (r *route) attempt(deadline, pause time.Duration) {
	n, w := r.n, r.n.w
	r.wake = nil
	if o := r.state.Outbox(); o != nil {
		r.connected(o.Owner().(*endpoint))
		return
	}
	attempt, _ := n.lobby.BeginAttempt(r.state)
	var found *node
	if h := w.hostAt(r.address); h != nil {
		found = h.node
	}
	last, takes := n.leaving, w.between(ms, 60*ms)
	if r.address == silentAddress {
		takes = 1500 * ms
	}
	n.after(takes, func() {
		if found != nil && !found.gone && !found.leaving {
			n.lobby.Identified(r.state, found.addresses[0], false)
			n.after(w.between(0, 400*ms), func() { r.open(found, attempt) })
			return
		}
		n.lobby.AttemptFailed(r.state, attempt)
		if last || w.now >= deadline {
			r.giveUp(attempt)
			return
		}
		r.wake = once(func() { r.attempt(deadline, min(2*pause, time.Second)) })
		n.after(pause, r.wake)
		if r.hurried {
			r.hurried = false
			n.after(0, r.wake)
		}
	})
}

// open completes the handshake with a node that has answered.
func (r *route) open(peer *node, attempt uint64) {
	e := r.n.connect(peer)
	if e == nil {
		r.giveUp(attempt)
		return
	}
	if r.n.w.hostAt(r.address) != peer.host { // the address has moved since it answered
		r.n.lobby.Release(r.address, e.outbox)
		r.resolve()
		return
	}
	r.link(e)
	r.connected(e)
}

func (r *route) link(e *endpoint) { hurry(r.n.lobby.Link(r.n.w.now, r.state, e.outbox)) }

// connected hands over what is ready, and waits for other addresses if messages remain.
func (r *route) connected(e *endpoint) {
	n := r.n
	deadline := n.handOver(e)
	if n.lobby.Resolved(n.w.now, r.state) {
		return
	}
	again := once(r.resolve)
	n.onChange(again)
	e.onEnd = append(e.onEnd, again)
	if deadline != 0 {
		n.after(deadline-n.w.now, again)
	}
}

func (r *route) giveUp(attempt uint64) {
	for _, a := range r.n.lobby.GiveUp(r.state, attempt) {
		r.n.leftLobby(a, errNoAnswer)
	}
	r.n.after(16*ms, r.resolve)
}

// handOver moves the messages that are ready to an endpoint, and returns the lobby's deadline.
func (n *node) handOver(e *endpoint) time.Duration {
	ready := n.lobby.TakeReady(n.w.now, e.outbox)
	for _, a := range ready.Messages {
		n.leftLobby(a, e.touch().outbox.Adopt(n.w.now, a))
	}
	hurry(ready.Hurry)
	return ready.Deadline
}

func (n *node) leftLobby(a *outbound.Accepted, err error) {
	if err != nil {
		n.w.reported(a.Payload, err)
	}
	if o := a.Issuer(); o != nil {
		o.Owner().(*endpoint).touch().outbox.DropTicket(a)
	}
}
