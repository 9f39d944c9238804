package endpoint

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/internal/dialgate"
	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/internal/locate"
	"railyard/endpoint/internal/nics"
	"railyard/endpoint/internal/rmaport"
	"railyard/internal/cleanup"
	"railyard/internal/loglimit"
	"railyard/internal/outbound"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// maxRails bounds the rails between two nodes.
const maxRails = paths.MaxRails

// Manager is the network side of one node. It accepts connections, and keeps one Endpoint for each peer and one Route for each address.
// It is safe for concurrent use.
type Manager struct {
	// Start sets these fields. The parts that change afterwards have locks of their own.
	cfg         Config
	address     string
	incarnation wire.NodeID
	start       time.Time
	log         *zap.Logger
	stopLog     func() // writes the last summaries of suppressed lines
	regions     *rma.Table

	incompatible loglimit.Once // see warnIfIncompatible

	nics      *nics.Tracker
	drains    drains
	ownChecks ownChecks
	book      *locate.Book
	locator   *locate.Locator
	gate      *dialgate.Gate
	local     *handshake.Node
	server    *handshake.Server
	peers     *peerTable
	lobby     lobby
	overflow  *outbound.Budget
	inquiries inquiries
	goodbyes  goodbyes
	losses    losses
	ports     func() *rmaport.Table

	node       *actor.PID // the parent of the endpoint actors
	watcher    *actor.PID // the actor that reports link changes
	goroutines goroutineGroup

	// Shutdown sets closing when it stops accepting connections, cancels ctx when every endpoint has ended, and finally closes
	// stopped, after it has set stopErr.
	closing atomic.Bool
	ctx     context.Context
	cancel  context.CancelFunc
	stopped chan struct{}
	stopErr error
}

// Start listens on the bindings that can be bound, at least one, and adds the others when they can.
// On an error nothing is left open; it names the field and the value.
func Start(cfg Config) (*Manager, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	var stopLog func()
	cfg.Logger, stopLog = loglimit.Wrap(cfg.Logger)
	m := &Manager{
		cfg: cfg, start: wholeSecond(time.Now()), log: cfg.Logger, regions: rma.NewTable(crand.Reader, cfg.MaxRegions),
		peers:    newPeerTable(cfg.MaxPeers, max(2*cfg.HandshakeTimeout, cfg.OutageLimit)),
		overflow: outbound.NewBudget(cfg.MaxOverflow, cfg.maxUnacknowledged()), goroutines: goroutineGroup{log: cfg.Logger},
		stopped: make(chan struct{}), stopLog: stopLog,
	}
	m.gate = dialgate.New(m.track)
	_, _ = crand.Read(m.incarnation[:]) // it never returns an error
	if err := m.openBook(); err != nil {
		return nil, err
	}
	m.lobby.open(m, MaxRoutes)
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if err := m.openNICs(); err != nil {
		m.cancel()
		return nil, err
	}
	if err := m.spawnActors(); err != nil {
		m.cancel()
		m.nics.Close()
		return nil, err
	}
	m.address = cfg.Advertise
	if m.address == "" {
		m.address = m.nics.DefaultAddress()
	}
	m.openHandshakes()
	m.locator = &locate.Locator{Local: m.nics, Kinds: cfg.Kinds, Book: m.book, Greet: m.local.Identify,
		LookUp: func(ctx context.Context, network, host string) ([]netip.Addr, error) { // a program may replace the resolver later
			return net.DefaultResolver.LookupNetIP(ctx, network, host)
		}}
	m.serveNICs()
	m.warnIfUnprotected()
	return m, nil
}

// wholeSecond drops the fraction of a second from t. The clocks of all nodes on a host then tick together, so that one wake-up serves
// the idle rails of many.
func wholeSecond(t time.Time) time.Time { return t.Add(-time.Duration(t.Nanosecond())) }

// Address returns the address in this node's PIDs.
func (m *Manager) Address() string { return m.address }

// Incarnation returns the random ID that distinguishes this run of the node from earlier ones at the same address.
func (m *Manager) Incarnation() wire.NodeID { return m.incarnation }

// Regions returns the table of the node's registered memory.
func (m *Manager) Regions() *rma.Table { return m.regions }

// Endpoints returns the live endpoints, in the order of their addresses.
func (m *Manager) Endpoints() []*Endpoint {
	list := m.all()
	slices.SortFunc(list, func(a, b *Endpoint) int { return strings.Compare(a.address, b.address) })
	return list
}

// all returns the live endpoints, in no particular order.
func (m *Manager) all() []*Endpoint { return m.peers.listLive() }

// peer returns the live endpoint to a node, or nil.
func (m *Manager) peer(address string) *Endpoint { return m.peers.withAddress(address) }

// now returns the node's monotonic time. Zero means "never" to its users, so it is positive even on the fake clock of testing/synctest.
func (m *Manager) now() time.Duration { return max(time.Since(m.start), 1) }

// beat returns the heartbeat interval of a busy rail.
func (m *Manager) beat() time.Duration { return m.cfg.Health.WithDefaults().Beat }

// source returns a new random source for jitter.
func (m *Manager) source() rand.Source { return rand.NewPCG(rand.Uint64(), rand.Uint64()) }

// track runs f in a goroutine that Shutdown waits for.
func (m *Manager) track(f func()) { m.goroutines.start(f) }

// spawnTimeout bounds the wait for the node actor, which never blocks and so answers at once unless it has stopped.
const spawnTimeout = 5 * time.Second

// create makes the endpoint to a peer, and its actor. It calls init before any other goroutine can see the endpoint. The error is
// handshake.ErrPeerExists if there is one already, perhaps just made by another goroutine.
func (m *Manager) create(ctx context.Context, address string, opener bool, init func(e *Endpoint)) (*Endpoint, error) {
	release, err := m.peers.reserve(ctx, address)
	if errors.Is(err, rma.ErrLimit) {
		m.log.Warn("peer refused: Config.MaxPeers is reached", zap.String("peer", address), zap.Int("MaxPeers", m.cfg.MaxPeers))
	}
	if err != nil {
		return nil, err
	}
	defer release()
	if old := m.peers.predecessor(address); old != nil {
		if err := old.waitQuiet(ctx); err != nil {
			return nil, err
		}
	}
	e, err := newEndpoint(m, address, opener)
	if err != nil {
		return nil, err
	}
	init(e)
	// The actor must exist before the endpoint is in the table, because any goroutine that finds it there may send to it.
	if _, err := m.cfg.System.Root.RequestFuture(m.node, &spawnEndpoint{e: e}, spawnTimeout).Result(); err != nil {
		e.leaveBudget()
		cause := rma.ErrEndpointDown
		if m.closing.Load() { // the node actor has stopped
			cause = rma.ErrShutdown
		}
		return nil, fmt.Errorf("spawning the endpoint actor for %s: %w", address, join(cause, err))
	}
	e.mu.Lock()
	added := e.endCause() == nil && m.peers.add(e) // its actor may have failed already
	e.mu.Unlock()
	if !added {
		e.end(rma.ErrShutdown)
		return nil, e.Err()
	}
	m.gate.Review(address)
	return e, nil
}

// Shutdown finishes the work that was accepted, says goodbye to every peer, and leaves no goroutine, socket or region behind. It returns
// within a second after ctx ends. Work that is still open by then completes with rma.ErrShutdown, and the error says so. It also says
// what stays registered with an RDMA device that has not responded, and then wraps rma.ErrStillMapped if that is application memory.
//
// It waits for the application's messages and operations until ctx or their session ends, their actors are stuck, or their peer refuses
// connections. The result is nil only if the messages have arrived.
//
// Only the first call shuts the node down. Later ones wait for its result, within their own ctx.
func (m *Manager) Shutdown(ctx context.Context) error {
	if m.lobby.closed.CompareAndSwap(false, true) {
		m.stopErr = m.shutdown(ctx)
		m.stopLog()
		close(m.stopped)
		return m.stopErr
	}
	select {
	case <-m.stopped:
		return m.stopErr
	case <-ctx.Done():
		return fmt.Errorf("waiting for a concurrent Shutdown of node %s: %w", m.address, ctx.Err())
	}
}

// Drained returns a channel that is closed once Shutdown has ended every endpoint, before it waits for the node's goroutines.
func (m *Manager) Drained() <-chan struct{} { return m.ctx.Done() }

func (m *Manager) shutdown(ctx context.Context) error {
	m.drainLobby(ctx)
	early := m.all() // after an outage, their rails need the listeners
	unfinished := inParallel(early, func(e *Endpoint) error { return e.finishWork(ctx) })
	m.stopAccepting(ctx)
	late := slices.DeleteFunc(m.all(), func(e *Endpoint) bool { return slices.Contains(early, e) })
	unfinishedLate := inParallel(late, func(e *Endpoint) error { return e.finishWork(ctx) })
	panics := inParallel(slices.Concat(early, late), func(e *Endpoint) error { return e.leave(ctx) })
	m.cancel()
	// These waits time out after ten seconds, but the actors never block and stop at once.
	_ = m.cfg.System.Root.StopFuture(m.node).Wait()
	_ = m.cfg.System.Root.StopFuture(m.watcher).Wait()
	released := cleanup.Run(ctx, m.Kind(rail.KindVerbs), func() (err error) {
		m.track(func() { err = m.regions.Close() }) // concurrently, so that a hung device leaves no key valid
		m.goroutines.wait()
		return err
	})
	return join(unfinished, unfinishedLate, panics, m.losses.err(), released) // only now have the resolvers reported all their losses
}

// inParallel calls f for all endpoints at once, and joins the errors.
func inParallel(endpoints []*Endpoint, f func(*Endpoint) error) error {
	failures := make([]error, len(endpoints))
	var group sync.WaitGroup
	for i, e := range endpoints {
		group.Go(func() { failures[i] = f(e) })
	}
	group.Wait()
	return join(failures...)
}

// stopAccepting closes the listeners, and gives the handshakes that have begun a moment to finish. No endpoint is added afterwards.
func (m *Manager) stopAccepting(ctx context.Context) {
	m.closing.Store(true)
	m.peers.seal()
	m.server.Stop()
	m.nics.Close()
	ctx, cancel := context.WithTimeout(ctx, goodbyeTimeout)
	defer cancel()
	m.server.Drain(ctx)
}
