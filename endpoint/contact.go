package endpoint

import (
	"context"
	"errors"
	"time"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/internal/locate"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// identify finds the node that answers at an address, or at another address of the same node.
func (m *Manager) identify(ctx context.Context, address string) (locate.Contact, error) {
	c, err := m.locator.Find(ctx, address)
	m.warnIfIncompatible(address, err)
	return c, err
}

// ensurePeer returns the endpoint to the node that answered, and creates it if there is none.
func (m *Manager) ensurePeer(ctx context.Context, c locate.Contact) (*Endpoint, error) {
	switch {
	case c.Incarnation == m.incarnation:
		return nil, cause.New("the address is this node's own", rma.ErrNoRoute)
	case c.Node == m.address:
		return nil, cause.Reword(rma.ErrNoRoute, "the peer claims this node's address %s; %s", c.Node, handshake.SharedAddressAdvice)
	}
	for {
		if e := m.peer(c.Node); e != nil {
			same, err := e.leadsTo(ctx, c)
			if err != nil {
				return nil, err
			}
			if same {
				return e, nil
			}
			continue
		}
		e, err := m.create(ctx, c.Node, true, func(e *Endpoint) { e.hs.Open(m.cfg.Secret, c.Incarnation) })
		if errors.Is(err, handshake.ErrPeerExists) {
			continue
		}
		if err != nil {
			return nil, err
		}
		e.openRails(c.Address, c.Dial)
		return e, nil
	}
}

// leadsTo reports whether the endpoint's peer is the process that answered. If it is not, there are two explanations. Either the peer has
// restarted: then its rails fall silent, the endpoint ends, and the result is false. Or two live nodes claim one address, which is an
// error.
func (e *Endpoint) leadsTo(ctx context.Context, c locate.Contact) (bool, error) {
	const askInterval = 100 * time.Millisecond
	deadline := e.m.now() + e.m.cfg.Health.WithDefaults().Ceiling + time.Second // time enough to detect dead rails
	for e.m.now() < deadline {
		same := false
		e.inspect(func() { same = e.hs.PeerIncarnation() == c.Incarnation })
		if same {
			return true, nil
		}
		e.probeRails()
		asked := e.m.now()
		if again, err := e.m.locator.Ask(ctx, c.Dial, c.Node); err == nil && again.Node == c.Node {
			c.Incarnation = again.Incarnation
			e.recognize(again, asked)
		}
		select {
		case <-e.Done():
			return false, nil
		case <-ctx.Done():
			deadline = 0
		case <-time.After(askInterval):
		}
	}
	return false, cause.Reword(join(rma.ErrNoRoute, ctx.Err()), "the peer claims the address %s of another that is still connected; %s",
		c.Node, handshake.SharedAddressAdvice)
}
