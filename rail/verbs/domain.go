//go:build linux && amd64 && !noverbs

package verbs

import (
	"errors"
	"maps"
	"slices"
	"sync"
)

// domain is a device context and protection domain, with the connections that use it.
//
// A shared domain serves all connections of a port. Its registrations grant no remote access: a peer reaches a region through a type 2
// memory window, which is valid on one queue pair only. A device without such windows gets a private domain for each connection.
// Either way a peer cannot reach a region whose key it has not presented.
type domain struct {
	kind     *Kind
	name     domainName
	card     *Card
	shared   bool
	events   *events
	watching sync.WaitGroup
	users    int // connections, and registrations in progress. Owner: domains.mu
	registry registry

	mu    sync.Mutex
	conns map[*Conn]handles
	dead  error // the device has failed
}

type domainName struct {
	port           string
	strictOrdering bool
}

// handles identify a connection in the device's events.
type handles struct{ qp, cq uintptr }

// domains holds a Kind's shared domains.
type domains struct {
	mu     sync.Mutex
	shared map[domainName]*domain
	// private lists the ports on which a window could not be bound.
	private map[domainName]bool
}

// acquireDomain returns the domain for a new connection, which must release it.
func (k *Kind) acquireDomain(port Port, strictOrdering bool) (*domain, error) {
	all, name := &k.common().domains, domainName{port.String(), strictOrdering}
	all.mu.Lock()
	d, private := all.shared[name], all.private[name]
	if d != nil {
		d.users++
	}
	all.mu.Unlock()
	if d != nil {
		return d, nil
	}
	card, err := Open(port, k.cfg.MaxPinned) // without the lock: a hung device must not hold up the others
	if err != nil {
		return nil, err
	}
	card.total = &k.counters.pinned
	d = &domain{kind: k, name: name, card: card, users: 1, conns: make(map[*Conn]handles)}
	d.shared = card.windows && !private && !k.cfg.PrivateDomains && k.cfg.MaxPinned == 0
	if d.events, err = card.events(); err != nil {
		return nil, errors.Join(err, card.Close())
	}
	first := all.publish(d)
	if first != d {
		d.release()
		return first, nil
	}
	d.watching.Go(d.watch)
	return d, nil
}

// publish offers a new domain to later connections. If another one was published meanwhile, it acquires and returns that.
func (all *domains) publish(d *domain) *domain {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.shared == nil {
		all.shared, all.private = make(map[domainName]*domain), make(map[domainName]bool)
	}
	if first := all.shared[d.name]; first != nil {
		first.users++
		return first
	}
	if d.shared {
		all.shared[d.name] = d
	}
	return d
}

// withdraw keeps new connections out of the domain. With private set they get domains of their own from now on.
func (d *domain) withdraw(private bool) {
	all := &d.kind.common().domains
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.shared[d.name] == d || private {
		delete(all.shared, d.name)
	}
	all.private[d.name] = all.private[d.name] || private
}

// retain adds a user on behalf of an existing one.
func (d *domain) retain() {
	d.kind.common().domains.mu.Lock()
	defer d.kind.common().domains.mu.Unlock()
	d.users++
}

// release removes a user. The last one closes the domain.
func (d *domain) release() {
	all := &d.kind.common().domains
	all.mu.Lock()
	d.users--
	last := d.users == 0
	if last && all.shared[d.name] == d {
		delete(all.shared, d.name)
	}
	all.mu.Unlock()
	if !last {
		return
	}
	d.events.close()
	d.watching.Wait()
	d.registry.releaseAll()
	_ = d.card.Close() // the kernel reclaims the rest with the process
}

// join subscribes a connection to the device's events.
func (d *domain) join(c *Conn, q *Queue) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conns[c] = handles{q.qp, q.cq}
	return d.dead
}

func (d *domain) leave(c *Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.conns, c)
}

func (d *domain) watch() {
	for said := (*EventError)(nil); errors.As(d.events.wait(), &said); {
		d.dispatch(said, uintptr(d.events.next.element))
	}
}

// dispatch ends the connections that an event concerns.
func (d *domain) dispatch(event *EventError, handle uintptr) {
	if event.Event == eventCardFatal {
		d.abort(event)
		return
	}
	d.mu.Lock()
	conns := maps.Clone(d.conns)
	d.mu.Unlock()
	for c, own := range conns {
		if event.Event == eventPortDown || own.qp == handle || own.cq == handle {
			c.fail(false, event)
		}
	}
}

// abort ends all connections without waiting for completions, which a failed device never delivers. It reports whether every queue
// pair is known to have stopped.
func (d *domain) abort(cause error) (stopped bool) {
	d.withdraw(false)
	d.mu.Lock()
	d.dead = cause
	conns := slices.Collect(maps.Keys(d.conns))
	d.mu.Unlock()
	stopped = true
	for _, c := range conns {
		c.fail(true, cause)
		stopped = c.out.fail() == nil && stopped
	}
	return stopped
}
