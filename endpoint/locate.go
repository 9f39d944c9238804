package endpoint

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rma"
)

// contact is a node that answered, and how it was reached.
type contact struct {
	node, address string
	from          rail.Binding
}

// identify asks who answers at an address, and closes the connection again.
func (m *Manager) identify(ctx context.Context, address string) (contact, error) {
	var errs []error
	for _, b := range m.bindingsFor(address) {
		try, done := context.WithTimeout(ctx, 2*time.Second)
		var node string
		err := safely(func() (err error) {
			node, err = m.ask(try, b, address, hostOf(address))
			return err
		})
		done()
		if err == nil {
			return contact{node, address, b}, nil
		}
		m.doubt(address, err)
		errs = append(errs, fmt.Errorf("from %s: %w", b.Address, err))
		if ctx.Err() != nil {
			break
		}
	}
	return contact{}, join(errs...)
}

// ask hears who greets at an address. name is the host that the certificate there must have, where TLS is spoken.
func (m *Manager) ask(ctx context.Context, b rail.Binding, address, name string) (string, error) {
	conn, err := m.cfg.Kinds[b.Kind].Dial(ctx, b.Address, address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	greeted, err := m.hear(conn, name, m.cfg.RequireTLS)
	if err != nil {
		return "", fmt.Errorf("no node greets at %s: %w", address, err)
	}
	c := greeted.challenge
	m.log.Debug("identified", zap.String("address", address), zap.String("node", c.GetNode()))
	return c.GetNode(), nil
}

// ensurePeer gives the endpoint to a node; a new one dials address from the binding.
func (m *Manager) ensurePeer(ctx context.Context, c contact) (*Endpoint, error) {
	node, from, address := c.node, c.from, c.address
	if node == m.address {
		return nil, fmt.Errorf("%s leads back to this node: %w", address, rma.ErrNoRoute)
	}
	for {
		if e := m.peer(node); e != nil {
			return e, nil
		}
		e, err := m.create(ctx, node, true, func(*Endpoint) {})
		if errors.Is(err, errPeerExists) {
			continue
		}
		if err != nil {
			return nil, err
		}
		e.root.Send(e.pid, &open{from: from, address: address})
		return e, nil
	}
}
