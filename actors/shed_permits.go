package actors

import (
	"sync"
	"time"

	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/endpoint/session"
)

// This file gets the permit that a node needs in order to refuse a request that was passed on. Package request has the rule.

// The notices about a permit. Each has the request's ID in its sender, and a ticket as its number.
const (
	permitWantedType   = "railyard.PermitWanted"
	permitGrantedType  = "railyard.PermitGranted"
	permitRecalledType = "railyard.PermitRecalled"
	permitReturnedType = "railyard.PermitReturned"
)

// permits has the requests in this node's mailboxes for which it has asked for a permit. It is safe for concurrent use.
type permits struct {
	mu         sync.Mutex
	lastTicket uint64
	wanted     map[uint64]*foreignRequest // by ticket
}

// Expect implements local.Request. A call of this node needs no permit.
func (*call) Expect(time.Duration) {}

// Expect implements local.Request. Most requests get their turn within half of the limit, and so cost no notices.
func (f *foreignRequest) Expect(limit time.Duration) {
	if f.IsShared() {
		time.AfterFunc(limit/2, func() { f.peer.node.requests.permits.ask(f) })
	}
}

// ask asks the caller's node for a permit if the request still waits, and returns that as soon as it waits no more.
func (p *permits) ask(f *foreignRequest) {
	if !f.NeedsPermit() {
		return
	}
	ticket := p.add(f)
	f.peer.notify(f.id, permitWantedType, detail{number: ticket})
	check := func() {
		if !f.NeedsPermit() {
			p.giveBack(f, ticket)
		}
	}
	f.Watch(check)
	check()
}

func (p *permits) add(f *foreignRequest) (ticket uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.wanted == nil {
		p.wanted = make(map[uint64]*foreignRequest)
	}
	p.lastTicket++
	p.wanted[p.lastTicket] = f
	return p.lastTicket
}

// giveBack returns a permit, unless it has been used or returned.
func (p *permits) giveBack(f *foreignRequest, ticket uint64) {
	if p.remove(ticket) && !f.Refused() {
		f.peer.notify(f.id, permitReturnedType, detail{number: ticket})
	}
}

// remove gives up a permit, and reports whether it was still wanted.
func (p *permits) remove(ticket uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.wanted[ticket]
	if f != nil {
		f.SetPermitted(false)
		delete(p.wanted, ticket)
	}
	return f != nil
}

// accept takes a permit for the request with that ID, unless it has been returned already.
func (p *permits) accept(id request.ID, ticket uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.find(id, ticket); f != nil {
		f.SetPermitted(true)
	}
}

// recall gives back a permit for the request with that ID, which then runs.
func (p *permits) recall(id request.ID, ticket uint64) {
	p.mu.Lock()
	f := p.find(id, ticket)
	p.mu.Unlock()
	if f != nil {
		p.giveBack(f, ticket)
	}
}

// find returns the request with that ticket and ID, or nil. The caller holds mu.
func (p *permits) find(id request.ID, ticket uint64) *foreignRequest {
	if f := p.wanted[ticket]; f != nil && id == (request.ID{Caller: f.peer.address, Name: f.id}) {
		return f
	}
	return nil
}

// receivePermit handles a notice about a permit, and reports whether the message was one.
func (q *requests) receivePermit(from *endpoint.Endpoint, d *session.Delivery) bool {
	kind := d.Type.S
	if kind != permitWantedType && kind != permitGrantedType && kind != permitRecalledType && kind != permitReturnedType {
		return false
	}
	sender, ticket := q.node.senderOfDelivery(d), parseDetail(d.Payload).number
	notice := func(kind string) func() {
		return func() { q.node.peer(from.Address()).notify(sender.Id, kind, detail{number: ticket}) }
	}
	switch r := q.own(sender); {
	case kind == permitGrantedType:
		q.permits.accept(request.ID{Caller: from.Address(), Name: sender.GetId()}, ticket)
	case kind == permitRecalledType:
		q.permits.recall(request.ID{Caller: from.Address(), Name: sender.GetId()}, ticket)
	case r == nil:
		if kind == permitWantedType && q.isOwn(sender) && q.table.GivenUp.Has(sender.Id) {
			notice(permitGrantedType)()
		}
	case kind == permitReturnedType:
		r.TakeBack(request.Permit{Holder: from, Ticket: ticket})
	default:
		r.Want(request.Permit{Holder: from, Ticket: ticket, Recall: notice(permitRecalledType)}, notice(permitGrantedType))
	}
	return true
}
