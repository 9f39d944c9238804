package endpoint

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"railyard/internal/paths"
	"railyard/rail"
)

// addressBook holds the addresses of peers across epochs: those that the application gave, and those learned from a handshake.
type addressBook struct {
	mu             sync.Mutex
	given, learned paths.Book
}

// lookup returns the addresses that are known to belong with address. learned begins with the node's own.
func (b *addressBook) lookup(address string) (given, learned []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.given.Get(address), b.learned.Get(address)
}

// nodeAt returns the node that last advertised the address, or "".
func (b *addressBook) nodeAt(address string) string {
	if _, learned := b.lookup(address); learned != nil {
		return learned[0]
	}
	return ""
}

func (b *addressBook) give(node string, addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.given.Put(node, addresses)
}

func (b *addressBook) learn(node string, addresses []paths.Address, sameHost bool) {
	var present, away []string
	for _, a := range addresses {
		switch {
		case a.DialOnly || a.Address == "" || paths.IP(a.Address).IsLoopback() && !sameHost:
		case a.Away:
			away = append(away, a.Address)
		default:
			present = append(present, a.Address)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.learned.Put(node, slices.Concat(present, away))
}

// openBook enters the peers of the configuration.
func (m *Manager) openBook() error {
	m.book.given.Limit, m.book.learned.Limit = MaxRoutes+len(m.cfg.Peers), 2*m.cfg.MaxPeers
	for _, addresses := range m.cfg.Peers {
		if err := m.AddPeer(addresses...); err != nil {
			return err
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
	m.book.give(addresses[0], addresses)
	return nil
}

// ConnectAny is Connect for several addresses of one node, in any order. It races them, and keeps them as that node's.
func (m *Manager) ConnectAny(ctx context.Context, addresses ...string) (*Endpoint, error) {
	if err := m.checkPeer(addresses); err != nil {
		return nil, err
	}
	won, errs := race(ctx, len(addresses), addressStagger, func(ctx context.Context, i int) (*Endpoint, error) {
		return m.Connect(ctx, addresses[i])
	})
	if len(won) == 0 {
		return nil, join(errs...)
	}
	e := won[0]
	m.book.give(e.address, addresses)
	e.root.Send(e.pid, &resurvey{})
	return e, nil
}

// PeerAddresses returns the addresses that the node at address last advertised, the one in its PIDs first, or nil.
func (m *Manager) PeerAddresses(address string) []string {
	_, learned := m.book.lookup(address)
	return slices.Clone(learned)
}

func (m *Manager) checkPeer(addresses []string) error {
	if len(addresses) == 0 || len(addresses) > paths.MaxAddresses {
		return fmt.Errorf("%w: Peers: a peer has %d addresses: give 1 to %d", ErrConfig, len(addresses), paths.MaxAddresses)
	}
	custom := slices.ContainsFunc(m.cfg.Bindings, func(b rail.Binding) bool { return b.Kind != rail.KindTCP && b.Kind != rail.KindVerbs })
	for _, a := range addresses {
		host, port, _ := net.SplitHostPort(a)
		n, err := strconv.ParseUint(port, 10, 16)
		if a == "" || !custom && (err != nil || n == 0 || host == "" || strings.ContainsAny(host, " ,")) {
			return fmt.Errorf(`%w: Peers: %q is not of the form "host:port"`, ErrConfig, a)
		}
	}
	return nil
}

// Owns reports whether address is one of this node's at present.
func (m *Manager) Owns(address string) bool {
	return address == m.address || slices.ContainsFunc(m.nics.Snapshot().Addresses, func(a paths.Address) bool {
		return !a.DialOnly && !a.Away && (a.Address == address || a.Bound == address)
	})
}
