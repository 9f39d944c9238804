//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"railyard/rma"
)

const (
	// domainLinger is how long a domain keeps its registrations for the reconnect of a rail. It is limited because a driver that cannot
	// detach processes does not let its device be removed while it is open.
	domainLinger = 30 * time.Second
	// maxControlCalls bounds the registrations, and separately the window allocations and connection setups, that are inside the driver
	// for one port. Each occupies a thread for as long as the device hangs.
	maxControlCalls = 8
	// maxBacklog bounds a domain's background jobs. Memory that finds the backlog full is copied.
	maxBacklog = 1024
)

// domain is a device context and protection domain, with the connections that use it.
//
// A shared domain serves all connections of a port. Its registrations of regions grant no remote access: a peer reaches a region through
// a type 2 memory window, which is valid on one queue pair only. A device without such windows gets a private domain for each session,
// and so does a session that cannot use them for its regions (isolation.go).
// Either way a peer cannot reach a region whose key it has not presented.
type domain struct {
	kind     *Kind
	name     domainName
	card     *Card
	shared   bool
	windows  bool // it can use memory windows, as every shared domain does
	events   *events
	watching sync.WaitGroup
	users    int // connections, holds and background jobs. Owner: domains.mu
	registry registry
	stock    windowStock
	mapped   atomic.Uint64 // bytes of application memory that are registered, or being registered or deregistered

	calls   semaphore // control calls of background jobs
	backlog atomic.Int32

	withdrawn     chan struct{} // closed once no new connection can get the domain
	withdrawnOnce sync.Once
	failed        chan struct{} // closed when the driver reports that the device has failed
	failedOnce    sync.Once

	mu    sync.Mutex
	conns map[*Conn]handles
	holds map[sessionDone]chan struct{} // closing the value ends the session's hold
	dead  error                         // why its connections were aborted
}

// sessionDone identifies a session, and is closed when that ends. It is nil for a link that names no session.
type sessionDone <-chan struct{}

type domainName struct {
	port           string
	strictOrdering bool
	session        sessionDone // nil for a shared domain
}

// handles identify a connection in the device's events.
type handles struct{ qp, cq uintptr }

// semaphore bounds concurrent calls. Its capacity is the limit.
type semaphore chan struct{}

// acquire waits for a turn. It reports false if cancel is closed first.
func (s semaphore) acquire(cancel <-chan struct{}) bool {
	select {
	case s <- struct{}{}:
		return true
	case <-cancel:
		return false
	}
}

// tryAcquire takes a turn if one is free.
func (s semaphore) tryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s semaphore) release() { <-s }

// domains holds the domains of a Kind.
type domains struct {
	mu       sync.Mutex
	open     map[domainName]*domain // those that new connections may use
	live     map[*domain]struct{}   // those whose device is not closed yet
	isolated map[domainName]isolation
	limits   map[string]portLimits // by port
}

// portLimits bound a port's connection setups, and its tests of silence.
type portLimits struct{ setups, tests semaphore }

func (all *domains) limitsOf(port Port) portLimits {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.limits == nil {
		all.limits = make(map[string]portLimits)
	}
	if _, known := all.limits[port.String()]; !known {
		all.limits[port.String()] = portLimits{make(semaphore, maxControlCalls), make(semaphore, maxTests)}
	}
	return all.limits[port.String()]
}

// acquireDomain returns the domain for a new connection, which must release it. An isolated session never gets the shared one.
func (k *Kind) acquireDomain(port Port, private domainName, isolated bool) (*domain, error) {
	all := &k.common().domains
	shared := domainName{private.port, private.strictOrdering, nil}
	var names []domainName
	if private.session != nil {
		names = append(names, private)
	}
	if !isolated {
		names = append(names, shared)
	}
	if d := all.acquire(names...); d != nil {
		return d, nil
	}
	card, err := Open(port, k.cfg.MaxPinned) // without the lock: a hung device must not hold up the others
	if err != nil {
		return nil, err
	}
	card.total = &k.counters.pinned
	d := &domain{kind: k, name: private, card: card, users: 1, calls: make(semaphore, maxControlCalls), withdrawn: make(chan struct{}),
		failed: make(chan struct{}), conns: make(map[*Conn]handles), holds: make(map[sessionDone]chan struct{})}
	if d.events, err = card.events(); err != nil {
		return nil, errors.Join(err, card.Close())
	}
	if d.windows = !k.cfg.PrivateDomains && k.cfg.MaxPinned == 0 && card.probeWindows(); d.windows && !isolated {
		d.name, d.shared = shared, true
	}
	all.setLive(d, true)
	if !d.shared && (private.session == nil || k.cfg.MaxPinned != 0) { // MaxPinned is a limit for one connection
		d.withdraw()
	} else if first := all.publish(d); first != d {
		d.release()
		return first, nil
	}
	d.watching.Go(d.watch)
	return d, nil
}

// acquire adds a user to the first open domain with one of the names, and returns it or nil.
func (all *domains) acquire(names ...domainName) *domain {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, name := range names {
		if d := all.open[name]; d != nil {
			d.users++
			return d
		}
	}
	return nil
}

func (all *domains) setLive(d *domain, live bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if !live {
		delete(all.live, d)
		return
	}
	if all.live == nil {
		all.live = make(map[*domain]struct{})
	}
	all.live[d] = struct{}{}
}

// unreleased describes what the devices still hold. See Kind.Unreleased.
func (all *domains) unreleased() error {
	all.mu.Lock()
	defer all.mu.Unlock()
	mapped, total := make(map[string]uint64), uint64(0)
	for port, limits := range all.limits {
		if len(limits.setups) > 0 {
			mapped[port] = 0
		}
	}
	for d := range all.live {
		n := d.mapped.Load()
		mapped[d.name.port] += n
		total += n
	}
	var each []string
	for _, port := range slices.Sorted(maps.Keys(mapped)) {
		each = append(each, fmt.Sprintf("%d bytes on %s", mapped[port], port))
	}
	if len(each) == 0 {
		return errors.New("verbs: no application memory stays registered")
	}
	err := fmt.Errorf("verbs: RDMA ports are not closed yet; application memory that stays registered: %s", strings.Join(each, ", "))
	if total > 0 {
		return fmt.Errorf("%w: %w", err, rma.ErrStillMapped)
	}
	return err
}

// publish offers a new domain to later connections. If another one was published meanwhile, it acquires and returns that.
func (all *domains) publish(d *domain) *domain {
	all.mu.Lock()
	defer all.mu.Unlock()
	if first := all.open[d.name]; first != nil {
		first.users++
		return first
	}
	if all.open == nil {
		all.open = make(map[domainName]*domain)
	}
	all.open[d.name] = d
	return d
}

// withdraw keeps new connections out of the domain.
func (d *domain) withdraw() {
	all := &d.kind.common().domains
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open[d.name] == d {
		delete(all.open, d.name)
	}
	d.withdrawnOnce.Do(func() { close(d.withdrawn) })
}

// background runs a job that makes control calls, and keeps the domain open for it. It reports false if the backlog is full. The
// caller is a user of the domain.
func (d *domain) background(job func()) bool {
	if d.backlog.Add(1) > maxBacklog {
		d.backlog.Add(-1)
		return false
	}
	all := &d.kind.common().domains
	all.mu.Lock()
	d.users++
	all.mu.Unlock()
	go func() {
		defer d.release()
		defer d.backlog.Add(-1)
		job()
	}()
	return true
}

// releaseAfterLinger removes a connection as a user, but holds the registrations for its successor while the session lives.
func (d *domain) releaseAfterLinger(session sessionDone) {
	if session == nil || isClosed(session) || isClosed(d.withdrawn) || d.registry.empty() {
		d.release()
		return
	}
	replaced := make(chan struct{})
	d.mu.Lock()
	if earlier := d.holds[session]; earlier != nil {
		close(earlier)
	}
	d.holds[session] = replaced
	d.mu.Unlock()
	go func() {
		defer d.release()
		select {
		case <-time.After(domainLinger):
		case <-session:
		case <-d.withdrawn:
		case <-replaced:
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.holds[session] == replaced {
			delete(d.holds, session)
		}
	}()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// release removes a user. The last one closes the domain, which waits for the device.
func (d *domain) release() {
	all := &d.kind.common().domains
	all.mu.Lock()
	d.users--
	last := d.users == 0
	if last && all.open[d.name] == d {
		delete(all.open, d.name)
	}
	all.mu.Unlock()
	if !last {
		return
	}
	d.events.close()
	d.watching.Wait()
	d.registry.releaseAll()
	d.stock.free()
	_ = d.card.Close() // the kernel reclaims the rest with the process
	all.setLive(d, false)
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
	for event := (*EventError)(nil); errors.As(d.events.wait(), &event); {
		d.dispatch(event, uintptr(d.events.next.element))
	}
}

// dispatch ends the connections that an event concerns.
func (d *domain) dispatch(event *EventError, handle uintptr) {
	if event.Event == eventCardFatal {
		d.failedOnce.Do(func() { close(d.failed) })
		d.abort(event)
		return
	}
	d.mu.Lock()
	conns := maps.Clone(d.conns)
	d.mu.Unlock()
	for c, own := range conns {
		if event.Event == eventPortDown || own.qp == handle || own.cq == handle {
			if event.Event == eventQueueFull || event.Event == eventQueueFatal {
				c.noCompletions.Store(true)
			}
			c.fail(false, event)
		}
	}
}

// abort ends all connections without waiting for completions, which a failed device never delivers. It returns those connections.
func (d *domain) abort(cause error) []*Conn {
	d.withdraw()
	d.mu.Lock()
	d.dead = cause
	conns := slices.Collect(maps.Keys(d.conns))
	d.mu.Unlock()
	for _, c := range conns {
		c.fail(true, cause)
	}
	return conns
}

// stopAll aborts the domain and waits for the device. It reports whether every queue pair is known to have stopped.
func (d *domain) stopAll(cause error) bool {
	return !slices.ContainsFunc(d.abort(cause), func(c *Conn) bool { return c.out.stop().wait() != nil })
}
