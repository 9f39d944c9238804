package nics

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/nic"
	"railyard/rail/paths"
)

// RouteSettle is how long route changes are collected before Config.Changed is called, since every endpoint then repeats its lookups.
const RouteSettle = 150 * time.Millisecond

// Addresses returns the current snapshot's Addresses.
func (t *Tracker) Addresses() []paths.Address { return t.Snapshot().Addresses }

// OverIP reports whether a transport's addresses are IP addresses or host names.
func (t *Tracker) OverIP(kind string) bool { return kind == rail.KindVerbs || t.usesKernelRoutes(kind) }

// usesKernelRoutes reports whether a transport's connections are sockets that follow this host's routing table.
func (t *Tracker) usesKernelRoutes(kind string) bool {
	p, ok := t.cfg.Kinds[kind].(nic.Pinner)
	return ok && p.PinsToNIC()
}

// HasRoutes reports whether the kernel's routes matter for any current device. If not, Routes makes no system calls.
func (t *Tracker) HasRoutes() bool { return t.routesMatter(t.Addresses()) }

func (t *Tracker) routesMatter(local []paths.Address) bool {
	return slices.ContainsFunc(local, func(a paths.Address) bool {
		return a.NIC != "" && (a.IsRDMA() || a.Kind == rail.KindTCP && t.usesKernelRoutes(a.Kind))
	})
}

// Links is nic.Links. Config.Changed is called when a route changes that the result depends on.
func (t *Tracker) Links(h *paths.Host) map[string]paths.Link { return nic.Links(h, t.destinations.add) }

// watchRoutes subscribes to route changes as soon as the node has a device for which they matter.
func (t *Tracker) watchRoutes() {
	if !t.HasRoutes() || !t.watchingRoutes.CompareAndSwap(false, true) {
		return
	}
	t.cfg.Go(func() {
		defer t.watchingRoutes.Store(false)
		err := nic.Watch(t.ctx, func(only netip.Addr) {
			if (!only.IsValid() || t.destinations.has(only)) && t.routesChanged.CompareAndSwap(false, true) {
				time.AfterFunc(RouteSettle, t.Rescan)
			}
		})
		if err != nil {
			t.cfg.Log.Warn("route changes are not followed", zap.Error(err))
		}
	})
}

// maxDestinations bounds the addresses in destinations.
const maxDestinations = 1 << 16

// destinations are the addresses whose routes have been looked up. The route to any other single address, such as that of a new
// container, concerns no endpoint. It is safe for concurrent use.
type destinations struct {
	mu  sync.Mutex
	set map[netip.Addr]bool
}

func (d *destinations) add(ip netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.set == nil {
		d.set = make(map[netip.Addr]bool)
	}
	if len(d.set) < maxDestinations {
		d.set[ip.WithZone("")] = true
	}
}

// has errs on the side of true once the set is full.
func (d *destinations) has(ip netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.set[ip] || len(d.set) >= maxDestinations
}

// clear empties the set. The caller then has every endpoint repeat its lookups.
func (d *destinations) clear() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.set = nil
}
