package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/rma"
)

// NIC is one local address and the state of its NIC.
type NIC struct {
	// Name is the network interface, or the address if that is unknown. Address is empty while a drained NIC is absent.
	Name, Address string
	Role          rail.Role
	Drained       bool
}

// drainSet holds the names of the drained NICs, and for each whether the drain was forced. It is not changed once it is shared.
type drainSet map[string]bool

// drains is a node's drainSet.
type drains struct {
	// changing serializes changes with their checks. It is taken before any lock of an endpoint.
	changing sync.Mutex
	current  atomic.Pointer[drainSet]
}

func (d *drains) load() drainSet {
	if set := d.current.Load(); set != nil {
		return *set
	}
	return nil
}

func nicName(a paths.Address) string { return cmp.Or(a.NIC, a.Bound) }

// mark returns the addresses with their drain flags set.
func (s drainSet) mark(addresses []paths.Address) []paths.Address {
	if len(s) == 0 {
		return addresses
	}
	list := slices.Clone(addresses)
	for i, a := range list {
		list[i].Forced, list[i].Drained = s[nicName(a)]
	}
	return list
}

// NICs returns the addresses that the node listens at, and the drained NICs that have none.
func (m *Manager) NICs() (list []NIC) {
	set := m.drains.load()
	for _, a := range set.mark(m.nics.Snapshot().Addresses) {
		if !a.DialOnly {
			list = append(list, NIC{Name: nicName(a), Address: a.Bound, Role: rail.Role(a.Role), Drained: a.Drained})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if !slices.ContainsFunc(list, func(n NIC) bool { return n.Name == name }) {
			list = append(list, NIC{Name: name, Drained: true})
		}
	}
	return list
}

// findNICs returns the names of the NICs that a user's text stands for.
func (m *Manager) findNICs(text string) (names []string, err error) {
	if m.closing.Load() {
		return nil, rma.ErrShutdown
	}
	here := m.nics.Snapshot()
	var known []string
	for i, b := range here.Bindings {
		a := here.Addresses[i]
		aliases := []string{a.NIC, a.Parent, a.Bound, a.Address, hostOf(a.Bound), b.Name, b.Device, b.String()}
		if known = append(known, nicName(a)); text != "" && slices.Contains(aliases, text) {
			names = append(names, nicName(a))
		}
	}
	_, drained := m.drains.load()[text]
	if drained || slices.ContainsFunc(m.cfg.Bindings, func(b rail.Binding) bool { return b.Follows() && b.Name == text }) {
		names = append(names, text) // it may be absent
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%w: %q is none of %q", rail.ErrUnknownNIC, text, slices.Compact(slices.Sorted(slices.Values(known))))
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}

// DrainNIC implements actors.Node.Drain and ForceDrain.
func (m *Manager) DrainNIC(ctx context.Context, nic string, force bool) error {
	names, err := m.findNICs(nic)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	added, err := m.beginDrain(names, force)
	if err == nil {
		err = m.awaitDrain(ctx, names, force)
	}
	if errors.Is(err, rail.ErrLastPath) {
		m.endDrain(added)
	}
	if err != nil {
		return fmt.Errorf("draining %q: %w", nic, err)
	}
	m.announce(rail.DeviceDrained, names)
	return nil
}

// UndrainNIC implements actors.Node.Undrain.
func (m *Manager) UndrainNIC(nic string) error {
	names, err := m.findNICs(nic)
	m.announce(rail.DeviceUndrained, m.endDrain(names))
	return err
}

func (m *Manager) announce(kind rail.EventKind, names []string) {
	for _, name := range names {
		m.nics.Announce(rail.Event{Kind: kind, Local: name})
	}
}

// beginDrain marks NICs as drained, and returns those that were not.
func (m *Manager) beginDrain(names []string, force bool) (added []string, err error) {
	m.drains.changing.Lock()
	defer m.drains.changing.Unlock()
	for _, e := range m.Endpoints() {
		if !force && e.drainProgress(names).last {
			return nil, e.lastPathError()
		}
	}
	set := make(drainSet)
	maps.Copy(set, m.drains.load())
	for _, name := range names {
		forced, drained := set[name]
		if set[name] = forced || force; !drained {
			added = append(added, name)
		}
	}
	m.setDrains(set)
	return added, nil
}

// endDrain puts NICs back in service, and returns those that were drained.
func (m *Manager) endDrain(names []string) (removed []string) {
	m.drains.changing.Lock()
	defer m.drains.changing.Unlock()
	set := maps.Clone(m.drains.load())
	for _, name := range names {
		if _, drained := set[name]; drained {
			delete(set, name)
			removed = append(removed, name)
		}
	}
	if len(removed) > 0 {
		m.setDrains(set)
	}
	return removed
}

// setDrains returns once every endpoint's topology has the set.
func (m *Manager) setDrains(set drainSet) {
	m.drains.current.Store(&set)
	for _, e := range m.all() {
		agreed := false
		if e.look(func() { agreed = e.hs.agreed }); agreed { // otherwise its first survey is still to come
			e.survey()
			e.root.Send(e.pid, &railsChanged{})
		}
	}
}

func (e *Endpoint) lastPathError() error { return fmt.Errorf("%w to %s", rail.ErrLastPath, e.address) }

// lastPathPatience is how long a drain in progress tolerates that the other paths do not work.
const lastPathPatience = time.Second

var errUndrained = errors.New("it was undrained meanwhile")

func (m *Manager) awaitDrain(ctx context.Context, names []string, force bool) error {
	tick := time.NewTicker(minPoll)
	defer tick.Stop()
	for waiting, redundant := m.Endpoints(), m.now(); len(waiting) > 0; {
		e, set := waiting[0], m.drains.load()
		switch p := e.drainProgress(names); {
		case slices.ContainsFunc(names, func(name string) bool { _, drained := set[name]; return !drained }):
			return errUndrained
		case p.done:
			waiting, redundant = waiting[1:], m.now()
			continue
		case force || !p.last:
			redundant = m.now()
		case m.now()-redundant > lastPathPatience:
			return e.lastPathError()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("traffic with %s may still be in flight, and the drain goes on: %w", e.address, ctx.Err())
		}
	}
	return nil
}

// drainProgress is the state of a drain with one peer. last means that only the drained NICs reach it.
type drainProgress struct{ done, last bool }

func (e *Endpoint) drainProgress(names []string) drainProgress {
	e.mu.Lock()
	defer e.unlock()
	n := &e.network
	if n.topology == nil || e.life.ended() {
		return drainProgress{done: true}
	}
	connected, vacant, elsewhere := false, true, false
	for r := range e.eachRail {
		policy := e.policyOf(r.path)
		if !n.topology.DependsOn(e.advertisedPath(r.path), func(a paths.Address) bool { return slices.Contains(names, nicName(a)) }) {
			elsewhere = elsewhere || e.isUp(r) && !e.s.Lane(r.id).OnProbation(e.m.now()) && useOf(policy) < session.Draining
		} else if e.connected(r.id) && policy.Carries() {
			connected, vacant = true, vacant && r.use.policy.Drained && e.vacant(r)
		}
	}
	confirmed := e.s.Has(feature.Roles) && e.steering.vacatedHeard >= n.ours.Serial
	return drainProgress{done: !connected || vacant && confirmed && elsewhere, last: connected && !elsewhere}
}
