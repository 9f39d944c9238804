package endpoint

import (
	"context"
	"errors"
	"syscall"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/internal/locate"
	"railyard/endpoint/railset"
	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rail/paths"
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

// This part opens the short-lived connections to a peer that do not become rails.

// probePath finds out whether the peer answers on a path. It only reads the greeting, unless it is to identify the address or to test
// RDMA ports.
func (e *Endpoint) probePath(p railset.Probe) railset.Probed {
	d, probed := p.Dial, railset.Probed{Path: p.Path, Result: paths.Failed}
	e.inTurn(func() {
		asked := e.m.now()
		c, err := e.m.locator.Ask(e.m.ctx, d, e.address)
		e.log.Debug("path probed", zap.String("local", d.From), zap.String("pinned", d.NIC), zap.String("remote", d.To), zap.Error(err))
		switch {
		case errors.Is(err, syscall.ECONNREFUSED):
			probed.Result = paths.Refused
		case err == nil && e.recognize(c, asked):
			probed.Result = paths.Reached
		}
		if probed.Result == paths.Reached && p.Identify && e.agreed() {
			echo, err := e.sendProbe(e.m.ctx, d, nil, 0)
			probed.Identified, probed.Behind = err == nil, echo.Device
		}
		if probed.Result == paths.Reached && d.Kind == rail.KindVerbs && e.agreed() {
			err := e.probeQueuePair(e.m.ctx, d, false)
			e.log.Debug("queue pair probed", zap.String("local", d.From), zap.String("remote", d.To), zap.Error(err))
			switch {
			case isUnconnected(err):
				probed.Result = paths.Blocked
			case err != nil:
				probed.Result = paths.Failed
			}
		}
	})
	return probed
}

// recognize reports whether a contact, dialed at the time asked, is the session's peer. It ends the endpoint if the peer has restarted.
func (e *Endpoint) recognize(c locate.Contact, asked time.Duration) bool {
	return handshake.Recognize(handshakeEndpoint{e}, c.Node, c.Incarnation, asked)
}

// sendProbe sends an authenticated probe on a path. See handshake.Node.Probe.
func (e *Endpoint) sendProbe(ctx context.Context, d paths.Dial, report []byte, padding int) (echo handshake.Echo, err error) {
	err = e.m.locator.WithConn(ctx, d, func(conn rail.Conn) (err error) {
		echo, err = e.m.local.Probe(handshakeEndpoint{e}, conn, report, padding)
		return err
	})
	return echo, err
}

// probeQueuePair sends RDMA packets on a path of the verbs transport. See rail.Prober.
func (e *Endpoint) probeQueuePair(ctx context.Context, d paths.Dial, pinBuffers bool) error {
	return e.m.locator.WithConn(ctx, d, func(conn rail.Conn) error {
		if _, err := e.m.local.Probe(handshakeEndpoint{e}, conn, nil, 0); err != nil {
			return err
		}
		return conn.(rail.Prober).Probe(pinBuffers)
	})
}

// isUnconnected reports whether the error of a probe says that the fabric does not connect the two ports.
func isUnconnected(err error) bool {
	return errors.Is(err, rail.ErrProbeNoRoute) || errors.Is(err, rail.ErrProbeNoPackets)
}
