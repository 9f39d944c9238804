package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"railyard/internal/base/cause"
	"railyard/internal/protoactor/callback"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// Local is this node's side of the network.
type Local interface {
	// Addresses returns the addresses that the node can dial from.
	Addresses() []paths.Address
	// OverIP reports whether a transport's addresses are IP addresses or host names.
	OverIP(kind string) bool
	// Routes returns the kernel's route for each pair of the topology's addresses, or nil. It may correct the NICs of the local ones.
	Routes(*paths.Topology) map[paths.Pair]paths.Route
}

// Locator finds nodes. It is safe for concurrent use once its fields are set, all of which are required.
type Locator struct {
	System *callback.System
	Local  Local
	// Kinds are the transports, by name.
	Kinds map[string]rail.Kind
	Book  *Book
	// Greet reads the greeting on a new connection. With TLS, the certificate must be valid for the host of peer.
	Greet func(conn rail.Conn, peer string) (*wire.Challenge, error)
	// LookUp resolves a host name, as [net.Resolver.LookupNetIP] does.
	LookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Contact is a node that answered, and how it was reached. Only TLS authenticates it; otherwise the first handshake does.
type Contact struct {
	// Node is the address in the node's PIDs, and Incarnation identifies its process.
	Node        string
	Incarnation wire.NodeID
	// Leaving is set if that process is shutting down, and Flushing if that makes progress.
	Leaving, Flushing bool
	// Starting is set if its application is not ready.
	Starting bool
	// Address is what was dialed, before name resolution.
	Address string
	Dial    paths.Dial
}

// target is an address to try. If node is set, an answer from any other node counts as a failure.
type target struct{ address, node string }

// Find returns the node that answers at address, or at another address that the Book has for the same node.
func (l *Locator) Find(ctx context.Context, address string) (Contact, error) {
	if err := l.checkForm(address); err != nil {
		return Contact{}, err
	}
	return l.raceTargets(ctx, address, l.targets(address))
}

// checkForm rejects an address without a valid port, unless a transport may have addresses of another form.
func (l *Locator) checkForm(address string) error {
	if len(address) > wire.MaxName { // no handshake could name it
		return cause.Reword(ErrBadAddress, "the address has %d bytes; the limit is %d", len(address), wire.MaxName)
	}
	local := l.localFor(address)
	if len(local) == 0 || slices.ContainsFunc(local, func(a paths.Address) bool { return !l.Local.OverIP(a.Kind) }) {
		return nil
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return cause.Mark(ErrBadAddress, err)
	}
	if n, err := strconv.Atoi(cmp.Or(port, "0")); err == nil && (n < 1 || n > math.MaxUint16) { // anything else may name a service
		return fmt.Errorf("invalid port %q; %w", port, ErrBadAddress)
	}
	return nil
}

// At returns the node that answers at address itself. peer is passed to Greet.
func (l *Locator) At(ctx context.Context, address, peer string) (Contact, error) {
	return l.tryTarget(ctx, peer, target{address: address})
}

// FindNode looks for one particular node, at every address that is known for it or for alias, by which it was reached before.
func (l *Locator) FindNode(ctx context.Context, node, alias string) (Contact, error) {
	onlyLoopback := !slices.ContainsFunc(l.localFor(node), func(a paths.Address) bool { return !paths.IP(a.Bound).IsLoopback() })
	var list []target
	for _, t := range slices.Concat(l.targets(alias), l.targets(node)) {
		if !onlyLoopback || paths.IP(t.address).IsLoopback() { // a node on loopback can reach nothing else
			list = addTarget(list, target{t.address, node})
		}
	}
	return l.raceTargets(ctx, node, list)
}

// targets lists an address and its alternatives. An alternative may have passed to another node, so it names the node that is expected.
func (l *Locator) targets(address string) []target {
	list := []target{{address: address}}
	given := l.Book.Given(address)
	for _, a := range given {
		list = addTarget(list, target{a, cmp.Or(l.Book.NodeAt(given[0]), given[0])})
	}
	return l.addLearned(list)
}

// addLearned adds the other addresses that the nodes at the targets have advertised.
func (l *Locator) addLearned(list []target) []target {
	for _, t := range list {
		learned := l.Book.Learned(t.address)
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

// raceTargets returns the first target that answers. peer is passed on to Greet, here and below.
func (l *Locator) raceTargets(ctx context.Context, peer string, targets []target) (Contact, error) {
	won, failures := race(ctx, len(targets), addressStagger, func(ctx context.Context, i int) (Contact, error) {
		return l.tryTarget(ctx, peer, targets[i])
	})
	if len(won) > 0 {
		return won[0], nil
	}
	return Contact{}, &searchError{failures: failures, triedAll: len(failures) == len(targets)}
}

// tryTarget tries one target. A host name is expanded to its IP addresses and whatever the Book has learned about those.
func (l *Locator) tryTarget(ctx context.Context, peer string, t target) (Contact, error) {
	local := l.localFor(t.address)
	if paths.IP(t.address).IsValid() || slices.ContainsFunc(local, func(a paths.Address) bool { return !l.Local.OverIP(a.Kind) }) {
		return l.raceSources(ctx, peer, t)
	}
	resolved, err := l.resolve(ctx, t.address, local)
	if err != nil {
		return Contact{}, err
	}
	var list []target
	for _, a := range resolved {
		list = addTarget(list, target{a, t.node})
	}
	// Dropping host names ends the recursion.
	list = slices.DeleteFunc(l.addLearned(list), func(t target) bool { return !paths.IP(t.address).IsValid() })
	c, err := l.raceTargets(ctx, peer, list)
	if slices.Contains(resolved, c.Address) {
		c.Address = t.address
	}
	return c, err
}

// localFor returns the local addresses that can dial an address. Shared memory refuses any network address, as if the peer had exited.
func (l *Locator) localFor(address string) []paths.Address {
	return slices.DeleteFunc(slices.Clone(l.Local.Addresses()), func(a paths.Address) bool {
		return paths.IsSharedMemory(a.Address) != paths.IsSharedMemory(address)
	})
}

// raceSources tries one remote address from each local address.
func (l *Locator) raceSources(ctx context.Context, peer string, t target) (Contact, error) {
	sources := l.sources(t.address)
	if len(sources) == 0 {
		return Contact{}, errors.New("no rail of this node has the address's IP family and scope (add one to Config.Rails)")
	}
	delay := sourceStagger
	if !paths.Routed(sources[0].From) { // such addresses pair in list order, so a later source must not win a race
		delay = stagger{dialTimeout + greetTimeout, dialTimeout + greetTimeout}
	}
	won, failures := race(ctx, len(sources), delay, func(ctx context.Context, i int) (Contact, error) {
		c, err := l.askWithFallback(ctx, sources[i], peer)
		if err == nil && !l.isExpected(ctx, t, c) {
			err = fmt.Errorf("the address now belongs to node %s", c.Node)
		}
		if err != nil {
			return Contact{}, err
		}
		c.Address = t.address
		return c, nil
	})
	if len(won) > 0 {
		return won[0], nil
	}
	return Contact{}, &addressError{t.address, failures}
}

// isExpected reports whether the node that answered is the one that the target names, perhaps by a host name.
func (l *Locator) isExpected(ctx context.Context, t target, c Contact) bool {
	if t.node == "" || t.node == c.Node {
		return true
	}
	if !l.Local.OverIP(c.Dial.Kind) {
		return false
	}
	resolved, _ := l.resolve(ctx, t.node, []paths.Address{{Bound: c.Node}}) // a name that does not resolve matches nothing
	return slices.Contains(resolved, c.Node)
}

// sources returns a dial to address from each suitable local address, best first.
func (l *Locator) sources(address string) (list []paths.Dial) {
	t := &paths.Topology{Local: paths.Host{Addresses: l.localFor(address)}, SameHost: true}
	for _, a := range t.Local.Addresses {
		if to := (paths.Address{Kind: a.Kind, Address: address}); !slices.Contains(t.Remote.Addresses, to) {
			t.Remote.Addresses = append(t.Remote.Addresses, to)
		}
	}
	t.Local.Routes = l.Local.Routes(t)
	for _, p := range t.Candidates() {
		if !slices.ContainsFunc(list, func(d paths.Dial) bool { return d.From == p.Local }) {
			list = append(list, t.Dial(p))
		}
	}
	// The zone of a link-local address names the NIC to try first.
	if i := slices.IndexFunc(list, func(d paths.Dial) bool { return d.To == address }); i > 0 {
		list[0], list[i] = list[i], list[0]
	}
	return list
}

// askWithFallback is Ask, but also tries an ordinary socket if one that is bound to a NIC gets no answer.
func (l *Locator) askWithFallback(ctx context.Context, d paths.Dial, peer string) (Contact, error) {
	if d.NIC == "" {
		return l.Ask(ctx, d, peer)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dials := []paths.Dial{d, {Kind: d.Kind, From: d.From, To: d.To}}
	won, failures := race(ctx, len(dials), unpinStagger, func(ctx context.Context, i int) (Contact, error) {
		c, err := l.Ask(ctx, dials[i], peer)
		if i == 0 && errors.Is(err, syscall.ECONNREFUSED) { // the path works, so another socket would be refused too
			cancel()
		}
		return c, err
	})
	if len(won) > 0 {
		return won[0], nil
	}
	return Contact{}, failures[len(failures)-1]
}
