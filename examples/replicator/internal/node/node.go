package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/admin"
	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/council"
	"railyard/examples/replicator/internal/diskwatch"
	"railyard/examples/replicator/internal/member"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
	"railyard/internal/base/span"
	"railyard/rma"
)

// Times and sizes that fit each other: a primary that is gone is replaced within about two seconds.
const (
	lease   = 600 * time.Millisecond
	beat    = 50 * time.Millisecond
	retry   = 200 * time.Millisecond
	stall   = 800 * time.Millisecond
	outage  = 5 * time.Second // until the operations of a peer that is gone are given up
	closing = 10 * time.Second

	staging = 16 << 20 // bytes of memory for each stream
	window  = 32 << 20 // bytes of newest records kept for members that are behind
	pending = 16 << 20 // bytes of writes that are not acknowledged
)

// Node is a member of a volume with all that it needs.
type Node struct {
	cfg     Config
	log     *zap.Logger
	lock    *os.File
	watch   *diskwatch.Watch
	clients *clients.Table
	node    *actors.Node
	store   *store.Store
	council *council.Council
	member  *member.Member
	front   *front
	page    *admin.Server // nil: none
	failed  chan error    // holds the first failure
	created atomic.Bool   // the members have agreed on the volume's ID
	verify  chan struct{} // holds one request for a verification in the background
	system  *actor.ActorSystem
	ctx     context.Context
	end     context.CancelFunc
	work    sync.WaitGroup
}

// Start runs a node. Nothing is left open where it fails; the error wraps ErrConfig, or is of the part that did not start.
func Start(cfg Config) (n *Node, err error) {
	if err := cfg.expandPaths(); err != nil {
		return nil, err
	}
	p, err := cfg.parse()
	if err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = zap.NewNop()
	}
	cfg.DiskTimeout = span.Clamp(cmp.Or(cfg.DiskTimeout, DefaultDiskTimeout))
	n = &Node{cfg: cfg, log: cfg.Logger, failed: make(chan error, 1), verify: make(chan struct{}, 1),
		watch:   &diskwatch.Watch{Timeout: cfg.DiskTimeout},
		clients: clients.New(string(p.members[0]), cfg.exclusive(), time.Now, cfg.Logger)}
	n.ctx, n.end = context.WithCancel(context.Background())
	if err := n.start(p); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Node) start(p parsed) (err error) {
	if err := n.cfg.checkDirectory(); err != nil {
		return err
	}
	if err := n.own(); err != nil {
		return err
	}
	if err := n.openStore(); err != nil {
		return err
	}
	n.system = actor.NewActorSystem(actor.WithLoggerFactory(quiet))
	standIn, err := n.spawnStandIn()
	if err != nil {
		return err
	}
	n.node, err = actors.Start(n.system, actors.Config{Rails: p.bindings, Secret: p.secret, Name: n.cfg.Volume + "@" + string(p.members[0]),
		AcceptSecret: p.accepted, Allow: []string{member.Mailbox}, OutageLimit: outage, Logger: n.log, Insecure: n.cfg.Insecure,
		Checksums: true}) // a write gets its own checksums only at the primary
	if err != nil {
		return err
	}
	if got := replica.Name(n.node.Address()); got != p.members[0] {
		return fmt.Errorf("%w: the node's address is %s, not %s: give the port that peers dial", ErrConfig, got, p.members[0])
	}
	addresses, replace, err := n.readAddresses()
	if err != nil {
		return err
	}
	check, err := n.meetPeers(p.addresses, addresses)
	if err != nil {
		return err
	}
	news := make(chan struct{}, 1)
	n.council, err = council.Start(council.Config{Node: n.node, Members: p.members, Dir: filepath.Join(n.cfg.Data, "council"),
		Managed: true, Watch: n.watch, Changed: func(r replica.Roster) {
			n.created.Store(r.Identity.ID != 0)
			select {
			case news <- struct{}{}:
			default:
			}
		}})
	if err != nil {
		return err
	}
	n.member, err = member.Start(member.Config{System: n.system, Node: n.node, Store: n.store, Council: n.council, News: news,
		StandIn: standIn, Fresh: n.cfg.New, Restored: n.cfg.Restored, ForceSurvivor: n.cfg.ForceSurvivor,
		Failed: n.fail, Log: n.log, Watch: n.watch, Clients: n.clients, PeerCheck: check,
		Settings: replica.Settings{Volume: number(n.cfg.Volume), Size: uint64(n.store.Size()), Level: p.level, Staging: staging,
			Window: window, Pending: pending, Lease: lease, Beat: beat, Retry: retry, Stall: stall, FillRate: uint64(n.cfg.FillRate),
			DiskTimeout: n.cfg.DiskTimeout}})
	if err != nil {
		return err
	}
	if replace {
		n.work.Go(func() { n.saveAddresses(addresses) })
	}
	n.work.Go(n.probeDisk)
	for _, e := range n.store.Unreadable() {
		n.member.Damaged(store.CorruptError{Offset: e * store.Extent})
	}
	if p.tls != nil {
		go p.tls.watch(n.ctx, n.log)
	}
	if err := n.openFront(p.tls.forServer()); err != nil {
		return err
	}
	if err := n.listenControl(); err != nil {
		return err
	}
	return n.show()
}

// spawnStandIn discards what peers send while the node starts or stops. They repeat it, so it is no loss to warn of.
func (n *Node) spawnStandIn() (*actor.PID, error) {
	pid, err := n.system.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), member.Mailbox)
	if err != nil {
		return nil, fmt.Errorf("spawning the member's stand-in: %w", err)
	}
	return pid, nil
}

// number makes a volume's number of its name.
func number(name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	return h.Sum64()
}

// quiet is protoactor's own log: what matters of it is in the node's.
func quiet(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }

func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

// Failed delivers the internal error that has stopped the member, or an ErrConfig that shows only when a peer is first met. Close the node
// then. A failed disk shows in Status instead.
func (n *Node) Failed() <-chan error { return n.failed }

// Close ends the node: its clients, its member, and all the rest.
func (n *Node) Close() error {
	if n.front != nil {
		n.front.drain()
	}
	n.end()
	var list []error
	if n.page != nil {
		list = append(list, n.page.Close())
	}
	if n.member != nil {
		n.member.Close()        // what clients wait for ends with it
		_, _ = n.spawnStandIn() // it fails only if the name is in use, which serves as well
	}
	n.work.Wait()
	if n.council != nil {
		list = append(list, n.council.Close())
	}
	if n.node != nil {
		list = append(list, n.leaveNetwork())
	}
	if n.store != nil {
		list = append(list, n.store.Close())
	}
	if n.lock != nil {
		list = append(list, n.lock.Close())
	}
	return errors.Join(list...)
}

// leaveNetwork shuts the Railyard node down. A message that a peer misses is no failure: peers catch up from the log, as after a crash.
func (n *Node) leaveNetwork() error {
	ctx, done := context.WithTimeout(context.Background(), closing)
	defer done()
	err := n.node.Shutdown(ctx)
	if err == nil || errors.Is(err, rma.ErrStillMapped) {
		return err
	}
	n.log.Warn("stopped before all peers had confirmed their messages", zap.Error(err))
	return nil
}
