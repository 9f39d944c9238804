package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/railset"
	"railyard/internal/base/escape"
	"railyard/internal/base/shutdown"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/rma"
)

// NIC is one local address and the state of its NIC.
type NIC struct {
	// Name is the network interface, or the address if that is unknown. Address is empty for a drained NIC that has none.
	Name, Address string
	Role          rail.Role
	Drained       bool
	// InUse is set for a drained NIC that cannot be unplugged yet, or is the last resort for a peer.
	InUse bool
}

// drains holds a node's drained NICs.
type drains struct {
	// changing makes a check and its change atomic, so that two drains cannot each rely on the other's NIC. It is taken before any lock
	// of an endpoint.
	changing sync.Mutex
	current  atomic.Pointer[railset.Drains]
}

func (d *drains) load() railset.Drains {
	if set := d.current.Load(); set != nil {
		return *set
	}
	return nil
}

// add drains NICs unless check refuses, and returns those that were not drained before.
func (d *drains) add(names []string, force bool, check func(railset.Drains) error) (added []string, err error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	if err := check(d.load()); err != nil {
		return nil, err
	}
	next, added := d.load().With(names, force)
	d.current.Store(&next)
	return added, nil
}

// remove puts NICs back in service, and returns those that were drained.
func (d *drains) remove(names []string) (removed []string) {
	d.changing.Lock()
	defer d.changing.Unlock()
	next, removed := d.load().Without(names)
	d.current.Store(&next)
	return removed
}

// NICs returns the addresses that the node listens at, and the drained NICs that have none.
func (m *Manager) NICs() (list []NIC) {
	set := m.drains.load()
	for _, a := range set.Mark(m.nics.Snapshot().ByNIC()) {
		list = append(list, NIC{Name: railset.NICName(a), Address: a.Bound, Role: rail.Role(a.Role), Drained: a.Drained})
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !slices.ContainsFunc(list, func(n NIC) bool { return n.Name == name }) {
			list = append(list, NIC{Name: name, Drained: true})
		}
	}
	for i, nic := range list {
		needs := func(e *Endpoint) bool { return e.currentRails().Needs(nic.Name) }
		list[i].InUse = nic.Drained && slices.ContainsFunc(m.Endpoints(), needs)
	}
	return list
}

// findNICs returns the names of the NICs that a user's text stands for.
func (m *Manager) findNICs(text string) (names []string, err error) {
	if m.phase.Reached(shutdown.Closing) {
		return nil, rma.ErrShutdown
	}
	here := m.nics.Snapshot()
	var known []string
	for _, a := range here.ByNIC() {
		b := here.Bindings[here.Index(a.Bound)]
		if a.Shared { // its binding names only the first of its NICs
			b.Name = ""
		}
		known = append(known, railset.NICName(a))
		aliases := []string{a.NIC, a.Parent, a.Bound, a.Address, handshake.HostOf(a.Bound), b.Name, b.Device, b.String()}
		if text != "" && slices.Contains(aliases, text) {
			names = append(names, railset.NICName(a))
		}
	}
	named := slices.ContainsFunc(m.cfg.Bindings, func(b rail.Binding) bool { return b.Follows() && !b.Group() && b.Name == text })
	if named || m.drains.load().Has(text) || len(names) == 0 && m.usesInterface(text) || isParent(here.Addresses, text) {
		names = append(names, text) // it may be absent
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%w: %q is none of %q", rail.ErrUnknownNIC, escape.Cut(text),
			slices.Compact(slices.Sorted(slices.Values(known))))
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}

func isParent(addresses []paths.Address, name string) bool {
	return name != "" && slices.ContainsFunc(addresses, func(a paths.Address) bool { return a.Parent == name })
}

// usesInterface reports whether an interface lies under one of the node's addresses, or has a route to one of its peers.
func (m *Manager) usesInterface(name string) bool {
	hosts := []paths.Host{{Addresses: m.nics.Addresses()}}
	if m.surveysKernel() {
		hosts[0].Links = m.nics.Links(&hosts[0])
	}
	for _, e := range m.Endpoints() {
		hosts = append(hosts, e.rails.snapshot().Topology().Local)
	}
	return slices.ContainsFunc(hosts, func(h paths.Host) bool { return len(h.Above(name)) > 0 || slices.Contains(h.Interfaces(), name) })
}

// stackedOn explains why a drain affects other interfaces than the named ones. It is empty if it affects none.
func stackedOn(h *paths.Host, names []string) (text string) {
	for _, name := range names {
		for _, upper := range h.Above(name) {
			if link := h.Links[upper]; len(link.Unknown) > 0 {
				text += fmt.Sprintf("; it is unknown whether %q runs over %q", upper, name)
			} else if !link.Routed {
				text += fmt.Sprintf("; %q runs over %q", upper, name)
			}
		}
	}
	return text
}

// DrainNIC implements actors.Node.Drain and ForceDrain.
func (m *Manager) DrainNIC(ctx context.Context, nic string, force bool) error {
	names, err := m.findNICs(nic)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	if err := m.drain(ctx, names, force); err != nil {
		return fmt.Errorf("draining %q: %w", nic, err)
	}
	m.announce(rail.DeviceDrained, names)
	return nil
}

// UndrainNIC implements actors.Node.Undrain.
func (m *Manager) UndrainNIC(nic string) error {
	names, err := m.findNICs(nic)
	m.announce(rail.DeviceUndrained, m.undrain(names))
	return err
}

func (m *Manager) announce(kind rail.EventKind, names []string) {
	for _, name := range names {
		m.nics.Announce(rail.Event{Kind: kind, Local: name})
	}
}

func (m *Manager) drain(ctx context.Context, names []string, force bool) error {
	d := railset.NewDrain(names, force)
	added, err := m.drains.add(names, force, func(drained railset.Drains) error {
		var peers []string
		var why string
		for _, e := range m.Endpoints() {
			if rails := e.currentRails(); d.Isolates(rails, drained) {
				peers = append(peers, e.address)
				why = cmp.Or(why, stackedOn(&rails.Topology().Local, names)+rails.DegradedRails())
			}
		}
		if len(peers) == 0 {
			return nil
		}
		return fmt.Errorf("%w to %s%s", rail.ErrLastPath, listPeers(peers), why)
	})
	if err != nil {
		return err
	}
	endpoints := m.Endpoints()
	for i, applied := range resurveyAll(endpoints) {
		if err = endpoints[i].awaitDrain(ctx, railset.NewDrain(names, force), applied); err != nil {
			break
		}
	}
	if errors.Is(err, rail.ErrLastPath) {
		m.undrain(added)
	}
	return err
}

// listPeers counts several peers, and names the first few.
func listPeers(addresses []string) string {
	const named = 3
	if len(addresses) == 1 {
		return addresses[0]
	}
	text := fmt.Sprintf("%d peers: %s", len(addresses), strings.Join(addresses[:min(len(addresses), named)], ", "))
	if len(addresses) > named {
		text += " and others"
	}
	return text
}

// undrainWait bounds how long undrain waits for the endpoints. It has no context, and its caller may be running in one of their turns.
const undrainWait = time.Second

// undrain puts NICs back in service, and returns those that were drained. It waits until the rails know, so that a drain which follows
// can count on these NICs.
func (m *Manager) undrain(names []string) (removed []string) {
	if removed = m.drains.remove(names); len(removed) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), undrainWait)
	defer cancel()
	endpoints := m.Endpoints()
	for i, applied := range resurveyAll(endpoints) {
		select {
		case <-applied:
		case <-endpoints[i].Done():
		case <-ctx.Done():
		}
	}
	return removed
}

// resurveyAll makes the endpoints apply the node's drains. Each channel is closed when its endpoint has done so.
func resurveyAll(endpoints []*Endpoint) (applied []<-chan struct{}) {
	for _, e := range endpoints {
		applied = append(applied, e.askRails(railset.Resurvey{}))
	}
	return applied
}

// awaitDrain waits until a drain is complete with this peer. It first checks when changed is closed, and then after each step of the
// rail set.
func (e *Endpoint) awaitDrain(ctx context.Context, d *railset.Drain, changed <-chan struct{}) error {
	var deadline <-chan time.Time
	for {
		select {
		case <-changed:
		case <-deadline:
		case <-e.Done():
			return nil
		case <-ctx.Done():
			return fmt.Errorf("traffic with %s may still be in flight, and the drain goes on: %w", e.address, ctx.Err())
		}
		rails := e.rails.lastCommitted()
		switch done, err := d.Check(e.m.now(), rails.Snapshot, e.m.drains.load()); {
		case errors.Is(err, rail.ErrLastPath):
			return fmt.Errorf("%w to %s%s", err, e.address, rails.DegradedRails())
		case done || err != nil:
			return err
		}
		changed, deadline = rails.replaced, nil
		if at := d.Deadline(); at != 0 {
			deadline = time.After(at - e.m.now())
		}
	}
}
