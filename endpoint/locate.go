package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"railyard/internal/paths"
	"railyard/rma"
	"railyard/wire"
)

// This file finds the node behind an address, before there is a session with it.

// contact is a node that answered, and how it was reached.
type contact struct {
	node        string
	incarnation wire.NodeID
	// address is what was dialed, before name resolution.
	address string
	dial    paths.Dial
}

// target is an address to try. Unless node is empty, only that node's answer counts.
type target struct{ address, node string }

// The delays between attempts. The address that was asked for has a head start on the others.
var (
	addressStagger = stagger{250 * time.Millisecond, 25 * time.Millisecond}
	sourceStagger  = stagger{150 * time.Millisecond, 25 * time.Millisecond}
	unpinStagger   = stagger{300 * time.Millisecond, 0}
)

// errAllRefused matches the error of identify if every address actively refused the connection.
var errAllRefused = errors.New("nothing listens at any of the node's addresses")

// identify finds out who answers at an address, or at another address of the same node, and closes the connection again.
func (m *Manager) identify(ctx context.Context, address string) (contact, error) {
	c, err := m.locate(ctx, hostOf(address), m.targets(address))
	if err != nil {
		m.doubt(address, err)
	}
	return c, err
}

// targets lists an address and its alternatives. An alternative may belong to another node by now, so its answer is checked.
func (m *Manager) targets(address string) []target {
	list := []target{{address: address}}
	given, _ := m.book.lookup(address)
	for _, a := range given {
		list = addTarget(list, target{a, cmp.Or(m.book.nodeAt(given[0]), given[0])})
	}
	return m.withLearned(list)
}

func (m *Manager) withLearned(list []target) []target {
	for _, t := range list {
		_, learned := m.book.lookup(t.address)
		for _, a := range learned {
			if t.node == "" || t.node == learned[0] {
				list = addTarget(list, target{a, learned[0]})
			}
		}
	}
	return list
}

func addTarget(list []target, t target) []target {
	if len(list) >= 2*paths.MaxAddresses || slices.ContainsFunc(list, func(have target) bool { return have.address == t.address }) {
		return list
	}
	return append(list, t)
}

// locate races targets. tlsName is the host that a certificate must be for.
func (m *Manager) locate(ctx context.Context, tlsName string, targets []target) (contact, error) {
	won, errs := race(ctx, len(targets), addressStagger, func(ctx context.Context, i int) (contact, error) {
		return m.locateName(ctx, tlsName, targets[i])
	})
	if len(won) > 0 {
		return won[0], nil
	}
	return contact{}, &searchError{errs, len(errs) == len(targets)}
}

// searchError is the failure of every attempt of a search.
type searchError struct {
	errs     []error
	complete bool
}

func (s *searchError) Error() string {
	const shown = 4
	if len(s.errs) <= shown {
		return fmt.Sprint(join(s.errs...))
	}
	return fmt.Sprintf("%v; and %d more", join(s.errs[:shown]...), len(s.errs)-shown)
}

// Is matches errAllRefused only if all addresses refused, and any other error if one attempt had it.
func (s *searchError) Is(target error) bool {
	if errors.Is(target, errAllRefused) {
		return s.complete && !slices.ContainsFunc(s.errs, func(err error) bool { return !refusedEverywhere(err) })
	}
	return errors.Is(errors.Join(s.errs...), target)
}

// As looks into each attempt's error.
func (s *searchError) As(target any) bool { return errors.As(errors.Join(s.errs...), target) }

func refusedEverywhere(err error) bool {
	var nested *searchError
	if errors.As(err, &nested) {
		return nested.Is(errAllRefused)
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// locateName tries all addresses of a host name, and what is remembered about the nodes there.
func (m *Manager) locateName(ctx context.Context, tlsName string, t target) (contact, error) {
	here := m.nics.Snapshot()
	if paths.IP(t.address).IsValid() || slices.ContainsFunc(here.Addresses, func(a paths.Address) bool { return !m.nics.OverIP(a.Kind) }) {
		return m.locateAt(ctx, tlsName, t)
	}
	resolved, err := resolve(ctx, t.address, here.Addresses)
	if err != nil {
		return contact{}, err
	}
	var list []target
	for _, a := range resolved {
		list = addTarget(list, target{a, t.node})
	}
	list = slices.DeleteFunc(m.withLearned(list), func(t target) bool { return !paths.IP(t.address).IsValid() })
	c, err := m.locate(ctx, tlsName, list)
	if slices.Contains(resolved, c.address) {
		c.address = t.address
	}
	return c, err
}

// locateAt tries one address from each local address, the one on the kernel's route first.
func (m *Manager) locateAt(ctx context.Context, tlsName string, t target) (contact, error) {
	sources := m.sources(t.address)
	if len(sources) == 0 {
		return contact{}, fmt.Errorf("no rail of this node has the IP family and scope of %s: add one to Config.Rails", t.address)
	}
	delay := sourceStagger
	if !paths.Routed(sources[0].From) { // one after the other, so that they pair in list order
		delay = stagger{dialTimeout + greetTimeout, dialTimeout + greetTimeout}
	}
	won, errs := race(ctx, len(sources), delay, func(ctx context.Context, i int) (contact, error) {
		c, err := m.askWithFallback(ctx, sources[i], tlsName)
		if err == nil && !m.expects(ctx, t, c) {
			err = fmt.Errorf("%s belongs to node %s, not %s", t.address, c.node, t.node)
		}
		if c.address = t.address; err != nil {
			return c, fmt.Errorf("from %s: %w", sources[i].From, err)
		}
		return c, nil
	})
	if len(won) > 0 {
		return won[0], nil
	}
	return contact{}, join(errs...)
}

// expects reports whether the node that answered is the one that the target is for, perhaps by a host name.
func (m *Manager) expects(ctx context.Context, t target, c contact) bool {
	if t.node == "" || t.node == c.node {
		return true
	}
	if !m.nics.OverIP(c.dial.Kind) {
		return false
	}
	resolved, _ := resolve(ctx, t.node, []paths.Address{{Bound: c.node}}) // a name that does not resolve matches nothing
	return slices.Contains(resolved, c.node)
}

// sources returns a dial to address from each local address that fits, best first, and pinned where that is needed.
func (m *Manager) sources(address string) (list []paths.Dial) {
	t := &paths.Topology{Local: paths.Host{Addresses: m.nics.Snapshot().Addresses}, SameHost: true}
	for _, a := range t.Local.Addresses {
		if to := (paths.Address{Kind: a.Kind, Address: address}); !slices.Contains(t.Remote.Addresses, to) {
			t.Remote.Addresses = append(t.Remote.Addresses, to)
		}
	}
	t.Local.Routes = m.nics.Routes(t)
	for _, p := range t.Candidates() {
		if !slices.ContainsFunc(list, func(d paths.Dial) bool { return d.From == p.Local }) {
			list = append(list, t.Dial(p))
		}
	}
	// A link-local address names the NIC to try first.
	if i := slices.IndexFunc(list, func(d paths.Dial) bool { return d.To == address }); i > 0 {
		list[0], list[i] = list[i], list[0]
	}
	return list
}

// askWithFallback also tries an ordinary socket if a pinned one gets no answer.
func (m *Manager) askWithFallback(ctx context.Context, d paths.Dial, tlsName string) (contact, error) {
	if d.NIC == "" {
		return m.ask(ctx, d, tlsName)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dials := []paths.Dial{d, {Kind: d.Kind, From: d.From, To: d.To}}
	won, errs := race(ctx, len(dials), unpinStagger, func(ctx context.Context, i int) (contact, error) {
		c, err := m.ask(ctx, dials[i], tlsName)
		if i == 0 && errors.Is(err, syscall.ECONNREFUSED) {
			cancel()
		}
		return c, err
	})
	if len(won) > 0 {
		return won[0], nil
	}
	return contact{}, errs[len(errs)-1]
}

// sharedAddressAdvice ends the errors about two nodes with one address.
const sharedAddressAdvice = "nodes behind NAT, such as containers, each need an address of their own in Config.Advertise"

// ensurePeer returns the endpoint to the node that answered, and creates it if there is none.
func (m *Manager) ensurePeer(ctx context.Context, c contact) (*Endpoint, error) {
	switch {
	case c.incarnation == m.incarnation:
		return nil, fmt.Errorf("%s is this node's own address: %w", c.address, rma.ErrNoRoute)
	case c.node == m.address:
		return nil, fmt.Errorf("the node at %s claims this node's address %s; %s: %w",
			c.address, c.node, sharedAddressAdvice, rma.ErrNoRoute)
	}
	for {
		if e := m.peer(c.node); e != nil {
			if same, err := e.leadsTo(ctx, c); err != nil {
				return nil, err
			} else if same {
				return e, nil
			}
			continue
		}
		e, err := m.create(ctx, c.node, true, func(e *Endpoint) { e.hs.incarnation = c.incarnation })
		if errors.Is(err, errPeerExists) {
			continue
		}
		if err != nil {
			return nil, err
		}
		e.root.Send(e.pid, &open{contact: c})
		return e, nil
	}
}

// leadsTo reports whether the endpoint leads to the process that answered. If another process has the peer's address, either the peer
// has restarted, and the result is false once the endpoint has ended, or both live, which is an error.
func (e *Endpoint) leadsTo(ctx context.Context, c contact) (bool, error) {
	const interval = 100 * time.Millisecond
	for limit := e.m.now() + e.m.cfg.Health.WithDefaults().Ceiling + time.Second; e.m.now() < limit; {
		e.mu.Lock()
		same := e.hs.incarnation == c.incarnation
		e.mu.Unlock()
		if same {
			return true, nil
		}
		e.probeRails()
		asked := e.m.now()
		if again, err := e.m.ask(ctx, c.dial, hostOf(c.node)); err == nil && again.node == c.node {
			c.incarnation = again.incarnation
			e.recognize(again, asked)
		}
		select {
		case <-e.signals.down:
			return false, nil
		case <-ctx.Done():
			limit = 0
		case <-time.After(interval):
		}
	}
	return false, fmt.Errorf("the node at %s claims the address %s of a peer that is still connected; %s: %w",
		c.address, c.node, sharedAddressAdvice, join(rma.ErrNoRoute, ctx.Err()))
}
