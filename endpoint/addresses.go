package endpoint

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint/internal/locate"
	"railyard/endpoint/internal/nics"
	"railyard/internal/base/cause"
	"railyard/rail"
)

// openBook creates the node's address book, with the configured peers in it.
func (m *Manager) openBook() error {
	m.book = locate.NewBook(MaxRoutes+len(m.cfg.Peers), 2*m.cfg.MaxPeers)
	for _, addresses := range m.cfg.Peers {
		if err := m.AddPeer(addresses...); err != nil {
			return fmt.Errorf("Config.Peers: %w", err)
		}
	}
	return nil
}

// AddPeer declares that the addresses, at most 32, belong to the node whose PIDs have the first one. A connection to any of them then
// tries all, and skips those at which another node answers. It replaces that node's earlier list. The latest MaxRoutes lists are kept.
func (m *Manager) AddPeer(addresses ...string) error {
	if err := m.checkPeer(addresses); err != nil {
		return err
	}
	m.book.Give(addresses[0], addresses)
	return nil
}

func (m *Manager) checkPeer(addresses []string) error {
	custom := slices.ContainsFunc(m.cfg.Bindings, func(b rail.Binding) bool { return b.Kind != rail.KindTCP && b.Kind != rail.KindVerbs })
	if err := locate.CheckAddresses(addresses, custom); err != nil {
		return cause.Mark(err, ErrConfig)
	}
	return nil
}

// PeerAddresses returns the addresses that the node at address last advertised, the one in its PIDs first, or nil.
func (m *Manager) PeerAddresses(address string) []string {
	return slices.Clone(m.book.Learned(address))
}

const (
	// ownCheckLimit bounds a connection to one of the host's addresses. It takes that long only if the kernel forwards it to a dead host.
	ownCheckLimit = time.Second
	// ownCheckLife is the age at which the result is renewed, if the address is still in use.
	ownCheckLife = time.Second
)

// Owns reports whether address is currently one of this node's.
//
// An address that a wildcard, subnet or pattern has merely found on lo or a dummy interface may be that of a service, which the kernel
// forwards to other hosts. A connection then decides, and the first call for that address waits for it, for at most a second.
func (m *Manager) Owns(address string) bool {
	if address == m.address {
		return true
	}
	if o := m.nics.Snapshot().Ownership(address); o != nics.Possibly {
		return o == nics.Certainly
	}
	c := m.ownChecks.get(address, m.nics.Snapshot())
	c.first.Do(func() { m.checkOwn(address, c) })
	if at := c.at.Load(); m.now()-time.Duration(at) >= ownCheckLife && c.at.CompareAndSwap(at, int64(m.now())) {
		m.track(func() {
			if c.own.Load() || m.Route(address).Endpoint() == nil { // a load balancer must not take messages away from a session
				m.checkOwn(address, c)
			}
		})
	}
	return c.own.Load()
}

// ownCheck is what connections to one address have shown.
type ownCheck struct {
	first sync.Once
	own   atomic.Bool
	at    atomic.Int64 // when the latest one began or ended
}

// checkOwn connects to an address. After a timeout the previous result stands, since this node may only be short of CPU.
func (m *Manager) checkOwn(address string, c *ownCheck) {
	ctx, done := context.WithTimeout(m.ctx, ownCheckLimit)
	defer done()
	found, err := m.locator.At(ctx, address, m.address) // the node's certificate need not name the address
	if err == nil || ctx.Err() == nil {
		c.own.Store(err == nil && found.Incarnation == m.incarnation)
	}
	c.at.Store(int64(m.now()))
}

// ownChecks has an entry for each address of the node that has needed a connection.
type ownChecks struct {
	mu sync.Mutex
	of map[string]*ownCheck
}

// get returns the entry of an address. Adding one removes those of the addresses that the host has lost.
func (t *ownChecks) get(address string, host *nics.Snapshot) *ownCheck {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil {
		t.of = make(map[string]*ownCheck)
	}
	if t.of[address] == nil {
		maps.DeleteFunc(t.of, func(a string, _ *ownCheck) bool { return host.Ownership(a) != nics.Possibly })
		t.of[address] = new(ownCheck)
	}
	return t.of[address]
}
