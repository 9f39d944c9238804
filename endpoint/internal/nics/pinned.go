package nics

import (
	"net/netip"
	"slices"

	"go.uber.org/zap"

	"railyard/internal/nic"
	"railyard/internal/paths"
	"railyard/rail"
)

// pinnedListener is a device's second listener, which is bound to its NIC so that replies leave by that NIC whatever the routing table
// says. The main listener cannot be bound like this: it would reset connections that arrive on another NIC, and a dialer would have
// nothing to fall back to.
type pinnedListener struct {
	rail.Listener
	nic, mac string
}

// unpin closes the pinned listener, if there is one. The caller holds Tracker.mu.
func (d *device) unpin() {
	if d.pinned != nil {
		_ = d.pinned.Close() // the listener is given up whether or not this fails
		d.pinned = nil
	}
}

// PinnedPort returns the port of a device's pinned listener, or 0 if it has none. If needed is set, it first tries to open one.
func (t *Tracker) PinnedPort(a paths.Address, needed bool) uint16 {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.devices, func(d *device) bool { return d.bound.Address == a.Bound })
	if i < 0 || t.closed {
		return 0
	}
	d := t.devices[i]
	if d.pinned != nil && (d.pinned.nic != a.NIC || d.pinned.mac != a.MAC) { // the address has moved to another NIC
		d.unpin()
	}
	if d.pinned == nil {
		if !needed || a.Address != a.Bound { // a proxy in front of the device forwards only the advertised port
			return 0
		}
		b := d.bound
		b.Address = netip.AddrPortFrom(paths.IP(a.Bound), 0).String()
		l, err := t.cfg.Kinds[b.Kind].Listen(nic.WithPin(t.ctx, a.NIC), b)
		if err != nil {
			t.cfg.Warn("replies cannot be bound to their NIC", zap.String("nic", a.NIC), zap.Error(err))
			return 0
		}
		d.pinned = &pinnedListener{l, a.NIC, a.MAC}
		t.cfg.Log.Info("listening on an extra port, bound to its NIC", zap.String("nic", a.NIC), zap.String("address", l.Addr()))
		t.serve(l, a.Address)
	}
	at, _ := netip.ParseAddrPort(d.pinned.Addr())
	return at.Port()
}

// Arrival maps the local address of an accepted connection to its device's bound address, and reports whether it arrived at the
// device's pinned listener.
func (t *Tracker) Arrival(local string) (device string, pinned bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, d := range t.devices {
		if d.pinned != nil && d.pinned.Addr() == local {
			return d.bound.Address, true
		}
	}
	return local, false
}
