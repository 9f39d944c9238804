package endpoint

import (
	"fmt"
	"slices"

	"railyard/endpoint/internal/locate"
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
