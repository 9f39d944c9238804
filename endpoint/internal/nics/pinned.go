package nics

import (
	"slices"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/nic"
	"railyard/rail/paths"
)

// pinnedListener is a device's second listener, which is bound to its NIC so that replies leave by that NIC whatever the routing table
// says. The main listener cannot be bound like this: it would reset connections that arrive on another NIC, and a dialer would have
// nothing to fall back to.
type pinnedListener struct {
	rail.Listener
	nic, mac string
	index    int // of the NIC; only for device.tied
}

// unpin closes the listeners that are bound to a NIC. The caller holds Tracker.mu.
func (d *device) unpin() {
	d.closeBypass()
	for name := range d.tied {
		d.untie(name)
	}
	if d.pinned != nil {
		_ = d.pinned.Close() // the listener is given up whether or not this fails
		d.pinned = nil
	}
}

// untie closes the listener for one carrier, if there is one. The caller holds Tracker.mu.
func (d *device) untie(name string) {
	if l := d.tied[name]; l != nil {
		_ = l.Close() // the listener is given up whether or not this fails
		delete(d.tied, name)
	}
}

// carrierListener returns the address of a listener that serves a shared address on a.NIC alone, or "" if there can be none.
func (t *Tracker) carrierListener(a paths.Address) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.devices, func(d *device) bool { return d.bound.Address == a.Bound })
	if i < 0 || t.closed {
		return ""
	}
	d := t.devices[i]
	if l := d.tied[a.NIC]; l != nil && l.index == nic.Index(a.NIC) {
		return l.Addr()
	}
	d.untie(a.NIC) // the NIC has been removed, or created anew
	index := nic.Index(a.NIC)
	if index == 0 {
		return ""
	}
	l := t.listenOn(d, a, 0)
	if l == nil {
		return ""
	}
	if l.index = index; d.tied == nil {
		d.tied = make(map[string]*pinnedListener)
	}
	d.tied[a.NIC] = l
	t.serve(l, l.Addr())
	return l.Addr()
}

// listenOn opens a listener at the device's IP address that is bound to a.NIC, or returns nil.
func (t *Tracker) listenOn(d *device, a paths.Address, port uint16) *pinnedListener {
	b := d.bound
	b.Address = withPort(a.Bound, port)
	l, err := t.cfg.Kinds[b.Kind].Listen(nic.WithPin(t.ctx, a.NIC), b)
	if err != nil {
		t.cfg.Log.Warn("replies cannot be bound to their NIC", zap.String("nic", a.NIC), zap.Error(err))
		return nil
	}
	t.cfg.Log.Info("listening on an extra port, bound to its NIC", zap.String("nic", a.NIC), zap.String("address", l.Addr()))
	return &pinnedListener{Listener: l, nic: a.NIC, mac: a.MAC}
}

// PinnedPort returns the port of a device's pinned listener, or 0 if it has none. If needed is set, it first tries to open one.
func (t *Tracker) PinnedPort(a paths.Address, needed bool) uint16 {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.devices, func(d *device) bool { return d.bound.Address == a.Bound })
	if i < 0 || t.closed || a.Shared {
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
		if d.pinned = t.listenOn(d, a, 0); d.pinned == nil {
			return 0
		}
		t.serve(d.pinned, a.Address)
	}
	return paths.PortOf(d.pinned.Addr())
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
