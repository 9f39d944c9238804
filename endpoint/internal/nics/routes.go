package nics

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/internal/nic"
	"railyard/internal/paths"
	"railyard/rail"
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
	return t.usesKernelRoutes(rail.KindTCP) &&
		slices.ContainsFunc(local, func(a paths.Address) bool { return a.Kind == rail.KindTCP && a.NIC != "" })
}

// Routes asks the kernel for the route from each local address of the topology to each remote one. It returns nil if routes do not
// matter or cannot be read.
func (t *Tracker) Routes(topology *paths.Topology) map[paths.Pair]paths.Route {
	if !t.routesMatter(topology.Local.Addresses) {
		return nil
	}
	routes, err := nic.Routes(topology.Local.Addresses, topology.Remote.Addresses)
	if err != nil {
		t.cfg.Warn("routes are unknown, so rails may share a NIC unnoticed", zap.Error(err))
	}
	return routes
}

// watchRoutes subscribes to route changes as soon as the node has a device for which they matter.
func (t *Tracker) watchRoutes() {
	if !t.HasRoutes() || !t.watchingRoutes.CompareAndSwap(false, true) {
		return
	}
	t.cfg.Go(func() {
		defer t.watchingRoutes.Store(false)
		err := nic.Watch(t.ctx, func() {
			if t.routesChanged.CompareAndSwap(false, true) {
				time.AfterFunc(RouteSettle, t.Rescan)
			}
		})
		if err != nil {
			t.cfg.Warn("route changes are not followed", zap.Error(err))
		}
	})
}
