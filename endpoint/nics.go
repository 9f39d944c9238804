package endpoint

import (
	"fmt"

	"railyard/endpoint/internal/nics"
	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rail/paths"
)

// ErrDeviceGone is wrapped by the causes of the DeviceGone and RailEnded events when a NIC was missing for too long.
var ErrDeviceGone = paths.ErrNICGone

// Listening returns the node's bindings, with the addresses that their listeners are bound to.
func (m *Manager) Listening() []rail.Binding {
	return append([]rail.Binding(nil), m.nics.Snapshot().Bindings...)
}

// openNICs opens the node's listeners. They accept no connection before serveNICs.
func (m *Manager) openNICs() (err error) {
	m.nics, err = nics.Open(m.ctx, nics.Config{
		Bindings: m.cfg.Bindings, Kinds: m.cfg.Kinds, Look: m.cfg.Look, RemoveAfter: m.cfg.DeviceAway,
		Serve: m.serve, Changed: m.notifyNICChange,
		Go: m.track, Now: m.now, Events: m.cfg.Events, Log: m.log,
	})
	if err != nil {
		return cause.Mark(fmt.Errorf("Config.Rails: %w", err), ErrConfig)
	}
	return nil
}

// serve accepts a listener's connections.
func (m *Manager) serve(l rail.Listener, device string) {
	m.server.Serve(m.ctx, gatedListener{Listener: l, m: m}, device)
}

// serveNICs starts to accept connections, and subscribes the node actor to the kernel's link notifications.
func (m *Manager) serveNICs() {
	m.nics.Start()
	m.cfg.System.Root.Send(m.watcher, &rail.WatchCards{PID: m.node})
	m.nics.CatchUp()
}

// notifyNICChange makes every endpoint reconsider its rails.
func (m *Manager) notifyNICChange(returned []string) {
	for _, e := range m.all() {
		e.nicsChanged(returned)
	}
}

// warn publishes the current problems with local NICs for a new peer. They are repeated for each peer because no one can have
// subscribed to events yet when the node starts.
func (m *Manager) warn(peer string) {
	for _, w := range m.nics.Snapshot().Warnings() {
		w.Peer = peer
		m.cfg.Events.Publish(w)
	}
}

// ownNICs is a transport whose NICs are not the kernel's.
type ownNICs interface {
	NICSpeed(address string) (bytesPerSecond uint64)
}

// nicSpeed returns the bytes per second of the NIC that has a connection's local address, or 0 if that is unknown.
func (m *Manager) nicSpeed(address string) uint64 {
	s := m.nics.Snapshot()
	if i := s.Index(address); i >= 0 {
		if kind, ok := m.cfg.Kinds[s.Bindings[i].Kind].(ownNICs); ok {
			return kind.NICSpeed(address)
		}
	}
	return s.Speed(address)
}
