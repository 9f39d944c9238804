package records

import (
	"sync/atomic"
	"time"

	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/peerclock"
	"railyard/snapshot"
)

// Call times one request. The zero value is not being timed. Any goroutine may end it, and only the first end counts.
type Call struct {
	began atomic.Int64 // a peerclock.Time; 0 before Begin and after the end. It publishes the other fields.

	route   *endpoint.Route
	receipt *outbound.Receipt
	actor   string
}

// Begin starts timing a request that is about to be sent with the receipt. It is called at most once.
func (c *Call) Begin(route *endpoint.Route, receipt *outbound.Receipt, actor string) {
	c.route, c.receipt, c.actor = route, receipt, actor
	c.began.Store(int64(peerclock.Now()))
}

// Cancel stops timing a request, without counting it.
func (c *Call) Cancel() { c.began.Store(0) }

// Target returns the address and the id that a call was sent to. It follows Begin.
func (c *Call) Target() (peer, actor string) { return c.route.Address(), c.actor }

// Replied ends a call for which a message with these encoded headers has arrived. Unless that is an actor's answer, it says that none
// will come.
func (r *Calls) Replied(c *Call, headers []byte, answered bool) { r.end(c, headers, answered) }

// Unanswered ends a call in any other way.
func (r *Calls) Unanswered(c *Call) { r.end(c, nil, false) }

func (r *Calls) end(c *Call, headers []byte, answered bool) {
	if c.began.Load() == 0 {
		return
	}
	if began := c.began.Swap(0); began != 0 {
		now, p := peerclock.Now(), r.peerOf(c)
		p.add(now, c.divide(p, peerclock.Time(began), now, headers), answered)
	}
}

// divide returns where the call has spent its time until now.
func (c *Call) divide(p *peer, began, now peerclock.Time, headers []byte) snapshot.Call {
	total := max(time.Duration(now-began), 0)
	call := snapshot.Call{Peer: c.route.Address(), Actor: c.actor}
	parts := &call.Parts
	waited, waiting, size := c.receipt.Transit()
	if waiting {
		waited = total
	}
	if waited > 0 { // no credit can come during an outage
		parts.Credit = min(waited, total, p.pathAt(now).steadyAt(now))
	}
	rest := total - parts.Credit
	if target, ok := served(headers); ok {
		parts.Target = min(target, rest)
	} else if !waiting && endpoint.AcceptedBy(c.receipt) != nil { // otherwise it has never left
		call.Estimated, parts.Target = true, p.pathAt(now).target(now, rest, size)
	}
	parts.Network = rest - parts.Target
	return call
}

// largestPart names the largest part.
func largestPart(p snapshot.CallParts) string {
	switch {
	case p.Network >= max(p.Credit, p.Target):
		return "network"
	case p.Target >= p.Credit:
		return "target"
	}
	return "credit"
}
