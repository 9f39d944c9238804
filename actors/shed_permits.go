package actors

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/wire"
)

// This file gets the permit that a node needs in order to refuse a request that was passed on. Package request has the rule.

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
	f.peer.notify(f.id, wire.NoticePermitWanted, wire.Detail{Number: ticket})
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
		f.peer.notify(f.id, wire.NoticePermitReturned, wire.Detail{Number: ticket})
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

// grantPermit answers the peer's wish for a permit for one of this node's requests, as soon as the request allows.
func (q *requests) grantPermit(from *endpoint.Endpoint, sender *actor.PID, ticket uint64) {
	notice := func(kind wire.Notice) func() {
		return func() { q.node.peer(from.Address()).notify(sender.Id, kind, wire.Detail{Number: ticket}) }
	}
	if r := q.own(sender); r != nil {
		r.Want(request.Permit{Holder: from, Ticket: ticket, Recall: notice(wire.NoticePermitRecalled)}, notice(wire.NoticePermitGranted))
	} else if sender != nil && q.node.isLocal(sender.Address) && q.table.GivenUp.Has(sender.Id) {
		notice(wire.NoticePermitGranted)()
	}
}

// takePermitBack handles a permit that the peer has returned.
func (q *requests) takePermitBack(from *endpoint.Endpoint, sender *actor.PID, ticket uint64) {
	if r := q.own(sender); r != nil {
		r.TakeBack(request.Permit{Holder: from, Ticket: ticket})
	}
}
