package endpoint

import (
	"fmt"
	"net"
	"slices"

	"go.uber.org/zap"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/internal/nics"
	"railyard/endpoint/railset"
	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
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

// nicOf returns the local address of a connection without its port, or "" if it has none.
func nicOf(conn rail.Conn) string {
	host, _, _ := net.SplitHostPort(conn.LocalAddr())
	return host
}

// ErrSharedNIC is wrapped by the cause of a DeviceWarning about rails that depend on the same NIC. The text has the commands that
// separate them.
var ErrSharedNIC = railset.ErrSharedNIC

// Rails returns the status of each rail in order of its number, including rails that never connected.
func (e *Endpoint) Rails() (list []rail.Status) {
	e.inspect(func() { list = e.rails.snapshot().Status(e.m.now(), e.s) })
	here := e.m.nics.Snapshot()
	for i := range list {
		st := &list[i]
		k := here.Index(st.Local)
		if st.Kind == "" && k >= 0 { // the peer has dialed it
			st.Kind = here.Bindings[k].Kind
		}
		if kind := e.m.cfg.Kinds[st.Kind]; kind != nil {
			st.Kind = kind.Name()
		}
		// A missing NIC explains more than the dial error that follows from it.
		if k >= 0 && here.Missing[k] != nil && st.State != rail.Up && st.State != rail.Probation {
			st.Reason = here.Missing[k].Error()
		}
	}
	return list
}

// IndependentPaths returns how many of the rails that are up share no physical NIC with each other, at either host and in either
// direction. With 2 or more, traffic continues when any one NIC fails. Bridges, bonds, VLANs and tunnels are followed to their ports,
// and an interface that cannot be followed is taken to share them all. Switches and routers are not considered. An address without an
// interface (loopback, a custom transport) counts as a NIC of its own. Standby rails count, and drained ones do not.
func (e *Endpoint) IndependentPaths() int { return e.currentRails().IndependentPaths() }

// survey looks up this host's half of the topology. It makes system calls if surveysKernel says so.
func (e *Endpoint) survey(request railset.Survey) railset.Surveyed {
	m, here := e.m, e.m.nics.Snapshot()
	drained := m.drains.load()
	t := request.Topology(here.Addresses, m.book.Given, here.IsLocal)
	if !e.hasEnded() { // otherwise a newer endpoint may know the peer better
		e.learnAddresses(request.Advertised.Addresses, t.SameHost)
	}
	e.nics.Survey(t)
	t.Local.Addresses = drained.Mark(t.Local.Addresses)
	if request.Pin && t.Local.Routes != nil {
		for i, a := range t.Local.Addresses {
			pinnable := func(to paths.Address) bool {
				return t.Local.Routes[paths.Pair{Local: a.Bound, Remote: to.Address}].Pinnable
			}
			t.Local.Addresses[i].PinnedPort = m.nics.PinnedPort(a, slices.ContainsFunc(t.Remote.Addresses, pinnable))
		}
	}
	if m.surveysKernel() {
		t.Local.SetLinks(m.nics.Links(&t.Local))
	}
	t.Local.MarkDrained(drained)
	return railset.Surveyed{Topology: t}
}

// surveysKernel reports whether the node has an address on one of this host's network interfaces.
func (m *Manager) surveysKernel() bool {
	return slices.ContainsFunc(m.nics.Addresses(), func(a paths.Address) bool { return a.NIC != "" && m.nics.OverIP(a.Kind) })
}

func (e *Endpoint) sendRailUpdate(update *wire.Devices) {
	payload, err := wire.AppendDevices(nil, update)
	if err == nil {
		target, typeName := outbound.NewNameOnce(string(wire.ControlDevices)), outbound.NewNameOnce(wire.ControlDevices.Type())
		err = e.send(&outbound.Message{Target: target, Type: typeName, System: true, Payload: payload})
	}
	if err != nil {
		e.log.Warn("cannot send a NIC update to the peer", zap.Error(err))
	}
}

// receiveRailUpdate passes the peer's message to the rail set. It runs in a connection's reader.
func (e *Endpoint) receiveRailUpdate(payload []byte) {
	update, err := wire.ParseDevices(payload)
	if err != nil {
		e.log.Warn("malformed NIC update from the peer", zap.Error(err))
		return
	}
	e.tellRails(railset.MessageReceived{Message: update})
}
