package endpoint

import (
	"errors"

	"railyard/endpoint/session"
	"railyard/internal/hostapi"
	"railyard/internal/outbound"
	"railyard/rma"
)

// This file returns the messages that a peer's last call has kept from being delivered to the lobby, for the peer's next process.

// carryOver collects them while the endpoint ends.
//
// Owner: Endpoint.mu. Invariant: the endpoint is not quiet while open is set, so no later session can take newer messages first.
type carryOver struct {
	open     bool
	messages []*outbound.Accepted // in order for each target
}

func (c *carryOver) begin() { c.open = true }

func (c *carryOver) end() { *c = carryOver{} }

// add keeps an undelivered message, and reports whether it has. Requests, replies and system messages end with their session.
func (c *carryOver) add(m *Manager, a *outbound.Accepted) bool {
	if !c.open || a.System || m.debt(letterOf(a)) != hostapi.Owed {
		return false
	}
	c.messages = append(c.messages, a)
	return true
}

// keepUndelivered is carryOver.add for a message that the session has given up. Called with the lock held.
func (e *Endpoint) keepUndelivered(f *session.Effect) bool {
	return e.carried.open && !errors.Is(f.Err, rma.ErrOutcomeUnknown) && e.carried.add(e.m, outbound.Reclaim(f.Message, e.address))
}

// returnToLobby passes the collected messages on. If this node is shutting down too, it reports them as undelivered instead.
func (e *Endpoint) returnToLobby(cause error) {
	defer e.inspect(e.carried.end)
	var messages []*outbound.Accepted
	e.inspect(func() { messages = e.carried.messages })
	if len(messages) == 0 {
		return
	}
	m := e.m
	address := m.lobby.lock().AddressInUse(e.outbox)
	m.lobby.unlock()
	route := m.Route(address)
	resolve, accepted := m.lobby.lock().Return(m.now(), route.state, messages)
	if resolve != nil {
		m.track(routeOf(resolve).resolve)
	}
	m.lobby.unlock()
	if !accepted {
		for _, a := range messages {
			m.reportUnsent(e, a, cause)
		}
	}
}
