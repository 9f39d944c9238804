package member

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/internal/council"
	"railyard/examples/replicator/internal/diskwatch"
	"railyard/examples/replicator/internal/peercheck"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
	"railyard/rma"
)

// Config of a member. Log, Fresh and Failed may be left out.
type Config struct {
	Settings replica.Settings // Self is set to the node's address
	System   *actor.ActorSystem
	Node     *actors.Node
	Store    *store.Store
	Council  *council.Council
	News     <-chan struct{} // has one when the council's roster has changed
	// Fresh says that the volume is new, as all its members' disks are. Without it an empty disk is one that was replaced: it is filled
	// from the others.
	Fresh  bool
	Failed func(error) // is told once that the store has failed: nobody knows what it has, and the member says nothing any more
	Log    *zap.Logger

	// Restored says that the store and the council's log come from a backup. They count for nothing until they have been resynced.
	Restored bool
	// ForceSurvivor makes this copy the volume after a majority has lost its data; see Member.Recovery. Start refuses it if it finds a
	// working majority or a newer copy.
	ForceSurvivor bool

	// Watch is the one of the store and the council. With it and Settings.DiskTimeout, a member whose disk fails steps aside until the disk
	// works again, and Failed is called only for internal errors.
	Watch *diskwatch.Watch
	// Clients, if set, is kept in step with those of the other members. Without it no write is exclusive.
	Clients *clients.Table
	// PeerCheck, if set, delays the contact with each peer until that has passed it.
	PeerCheck *peercheck.Check
	// StandIn, if set, is an actor named Mailbox that the member replaces.
	StandIn *actor.PID
}

// ErrState is wrapped by Start where the store's state cannot be read.
var ErrState = errors.New("member: stored state has an unsupported version (run the release that wrote it)")

// errBug ends a member whose turn has panicked: nobody knows what was half done.
var errBug = errors.New("member: internal panic (please report it, and restart the node)")

// Member is a replica.Member that runs: an actor, whose turns own what has Owner: turn.
type Member struct {
	cfg   Config
	core  *replica.Member // Owner: turn
	began time.Time
	ctx   context.Context
	end   context.CancelFunc
	work  sync.WaitGroup
	pid   *actor.PID

	disk       *disk
	operations operations
	proposals  *proposals
	beat       notice
	roster     notice
	clients    notice                     // one of this node's has come or gone
	done       notice                     // the store has made something durable, or, at LevelB, carried it out
	settled    chan struct{}              // it has, and nobody has noticed; room for one
	lone       bool                       // there is one processor
	own        []replica.Input            // Owner: turn; what it has to tell itself
	staged     map[replica.Stream]*staged // Owner: turn
	sources    sources                    // Owner: turn
	monitor    monitor                    // Owner: turn
	health     diskHealth                 // Owner: turn
	failing    sync.Once
	stand      standing

	linksByName  atomic.Pointer[map[replica.Name]*link]
	forgetting   atomic.Int32         // resets of the council that are pending
	calls        map[uint64]*outgoing // Owner: turn
	lastCall     uint64               // Owner: turn
	waits        waitLog
	logDamage    error       // Owner: turn; the latest damage to the Raft log that has been logged
	reservations chan uint64 // holds the newest size for reserveSpace
	scout        bool        // it only finds out who else is running, and changes nothing
	recovery     string
}

// notice is news of which one in the mailbox is enough: whoever takes it looks how things are then.
type notice struct{ posted atomic.Bool }

// staged is the memory of an incoming stream.
type staged struct {
	region *rma.Region
	memory []byte
}

// Start runs a member with what its store has. The error wraps ErrState, ErrMoved, ErrExists, ErrRefused or replica.ErrSettings, or is
// of the store, the council or the mailbox.
func Start(cfg Config) (*Member, error) {
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	set := &cfg.Settings
	set.Self, set.Seed, set.Size = replica.Name(cfg.Node.Address()), rand.Uint64()|1, max(set.Size, uint64(cfg.Store.Size()))
	if set.Extent == 0 {
		set.Extent = replica.Extent
	}
	cfg.Council.Gate(func(replica.Name) bool { return false })
	state, err := prepare(&cfg)
	if err != nil {
		return nil, err
	}
	recovery := ""
	if cfg.ForceSurvivor {
		if recovery, err = forceSurvivor(cfg, &state); err != nil {
			return nil, err
		}
		cfg.Log.Warn(recovery)
	}
	m, err := launch(cfg, state, false)
	if err != nil {
		return nil, err
	}
	m.recovery = recovery
	cfg.Council.Gate(m.admits)
	return m, nil
}

// launch starts the actor and its goroutines.
func launch(cfg Config, state stored, scout bool) (*Member, error) {
	core, err := replica.New(cfg.Settings, state.State, replica.Position(cfg.Store.Last()), 0)
	if err != nil {
		return nil, err
	}
	m := &Member{cfg: cfg, core: core, scout: scout, began: time.Now(), staged: make(map[replica.Stream]*staged),
		sources: make(sources), waits: make(waitLog), calls: make(map[uint64]*outgoing), lastCall: cfg.Settings.Seed}
	m.linksByName.Store(&map[replica.Name]*link{})
	m.logDamage = cfg.Council.Health().Damage // prepare has logged it
	m.ctx, m.end = context.WithCancel(context.Background())
	m.settled, m.lone = make(chan struct{}, 1), runtime.GOMAXPROCS(0) == 1
	m.operations.waiting = make(map[uint64]*operation)
	m.stand.changed = make(chan struct{})
	m.monitor.heard = make(map[replica.Name]time.Duration)
	m.proposals = newProposals(m.agree)
	m.disk, m.reservations = newDisk(m, state), make(chan uint64, 1)
	props := actor.PropsFromFunc(m.receive, actor.WithMailbox(func() actor.Mailbox { return new(turns) }))
	m.pid = cfg.System.NewLocalPID(Mailbox) // the first turn is taken before SpawnNamed returns
	if cfg.StandIn != nil {
		_ = cfg.System.Root.StopFuture(cfg.StandIn).Wait() // if that fails, so does the spawn
	}
	if _, err := cfg.System.Root.SpawnNamed(props, Mailbox); err != nil {
		return nil, fmt.Errorf("spawning the member actor: %w", err)
	}
	cfg.Store.Follow(m.disk.durable)
	cfg.Store.FollowDamage(m.Damaged)
	m.work.Go(m.reserveSpace)
	m.work.Go(m.watch)
	m.work.Go(m.gather)
	m.work.Go(m.disk.run)
	m.work.Go(func() { m.proposals.run(m.ctx) })
	return m, nil
}

// tell brings an input to the actor, in its turn. It never waits: who tells has a bound on what it has open.
func (m *Member) tell(in any) {
	if m.ctx.Err() == nil {
		m.cfg.System.Root.Send(m.pid, in)
	}
}

// nudge posts a notice, unless it waits there already.
func (m *Member) nudge(n *notice) {
	if !n.posted.Swap(true) {
		m.tell(n)
	}
}

// soon has the store's news noticed. Where there is one processor that can wait until whoever brings records has no more of them: then one
// answer does for all. Else waking somebody for it costs more than that saves.
func (m *Member) soon() {
	if m.lone {
		notify(m.settled)
		return
	}
	m.nudge(&m.done)
}

// gather is who notices it then.
func (m *Member) gather() {
	for {
		select {
		case <-m.settled:
			m.nudge(&m.done)
		case <-m.ctx.Done():
			return
		}
	}
}

// watch says when time has passed, when the council has agreed on something, and when a client has come or gone.
func (m *Member) watch() {
	beat := time.NewTicker(m.cfg.Settings.Beat)
	defer beat.Stop()
	var clientNews <-chan struct{}
	if m.cfg.Clients != nil && !m.scout {
		clientNews = m.cfg.Clients.News()
	}
	for {
		select {
		case <-beat.C:
			m.nudge(&m.beat)
		case <-m.cfg.News:
			m.nudge(&m.roster)
		case <-clientNews:
			m.nudge(&m.clients)
		case <-m.ctx.Done():
			return
		}
	}
}

// receive is the actor: one turn for each thing that happens.
func (m *Member) receive(c actor.Context) {
	defer func() {
		if cause := recover(); cause != nil {
			m.failed(fmt.Errorf("%w: %v\n%s", errBug, cause, debug.Stack()))
		}
	}()
	in := c.Message()
	if status, ok := in.(chan replica.Status); ok {
		status <- m.status()
		return
	}
	if m.ctx.Err() != nil || m.disk.dead.Load() {
		return
	}
	switch in := in.(type) {
	case *actor.Started:
		m.followCouncil()
	case *outgoing:
		m.sendRequest(in)
	case incoming:
		m.serve(in)
	case *wrapperspb.BytesValue:
		m.open(in.Value)
	case replica.Input:
		m.step(in)
	case []*put:
		m.ended(in)
	case linked:
		m.linked(in)
	case *notice:
		m.noticed(in)
	}
}

// noticed looks how things are.
func (m *Member) noticed(n *notice) {
	n.posted.Store(false) // first: what comes from here on is another one
	switch n {
	case &m.beat:
		m.reportDisk()
		m.step(replica.Tick{})
		s := m.status()
		m.followDisk(&s)
		m.monitorPrimary()
		m.announceClients(s.Revoked)
		m.tendLinks()
		m.expireCalls()
		if !m.scout {
			m.waits.update(m.cfg.Log, m.now(), s.Waiting)
		}
		for _, l := range m.links() {
			m.look(l)
			m.flush(l)
		}
		m.tellSelf()
		m.publish()
	case &m.clients:
		m.announceClients(nil)
	case &m.roster:
		m.followCouncil()
		m.publish()
	case &m.done:
		carried, synced, differing := m.disk.reached()
		for _, in := range differing {
			m.step(in)
		}
		if m.cfg.Settings.Level == replica.LevelB {
			m.step(replica.Carried{Ticket: carried})
		}
		m.step(replica.Synced{Ticket: synced})
	}
}

// followCouncil passes the roster on, unless it is from a log that is being discarded.
func (m *Member) followCouncil() {
	if m.forgetting.Load() > 0 {
		return
	}
	r := m.cfg.Council.Roster()
	if m.scout {
		r = replica.Roster{Members: r.Members}
	}
	m.tendLinks()
	m.step(replica.Agreed{Roster: r})
}

func (m *Member) now() time.Duration { return time.Since(m.began) }

func (m *Member) step(in replica.Input) {
	m.stepOnce(in)
	m.tellSelf()
}

// stepOnce carries out what follows from an input. Puts go first: others work on them while this member writes the same itself.
func (m *Member) stepOnce(in replica.Input) {
	list := m.core.Step(m.now(), in)
	for _, e := range list {
		if p, ok := e.(replica.Put); ok {
			m.put(p)
		}
	}
	for _, e := range list {
		if _, sends := e.(replica.Send); sends || !m.scout {
			m.carryOut(e)
		}
	}
}

// tellSelf steps with what the member has to tell itself.
func (m *Member) tellSelf() {
	for len(m.own) > 0 {
		next := m.own[0]
		m.own = m.own[1:]
		m.stepOnce(next)
	}
}

// Status returns the current status. After Close it is the zero Status.
func (m *Member) Status() replica.Status {
	answer := make(chan replica.Status, 1)
	m.tell(answer)
	select {
	case s := <-answer:
		return s
	case <-m.ctx.Done():
		return replica.Status{}
	}
}

// Verify compares the checksums of all extents with those of each member that is in step, where this member is the primary.
// Compare works at any member, and returns the result.
func (m *Member) Verify() { m.tell(replica.Verify{}) }

// Damaged says that a block of the store is not as it was written: it is mended from another member.
func (m *Member) Damaged(e store.CorruptError) { m.damaged(e, 0, nil) }

func (m *Member) damaged(e store.CorruptError, read uint64, cause error) {
	m.cfg.Log.Warn("repairing a corrupt or unreadable block from another member", zap.Int64("offset", e.Offset), zap.Error(cause))
	m.tell(replica.Damaged{Extent: uint64(e.Offset) / m.cfg.Settings.Extent, Op: read})
}

// failed stops the member for good, because its state is unknown.
func (m *Member) failed(err error) {
	m.failing.Do(func() {
		m.cfg.Log.Error("store failed; this member has stopped", zap.Error(err))
		m.disk.dead.Store(true)
		if m.cfg.Failed != nil {
			m.work.Go(func() { m.cfg.Failed(err) })
		}
	})
}

// Close ends the member. Its clients' operations end with nbd.ErrGone.
func (m *Member) Close() {
	m.end()
	_ = m.cfg.System.Root.StopFuture(m.pid).Wait() // no turn begins after it
	m.operations.end()
	m.work.Wait()
	for _, s := range m.staged {
		_ = s.region.Revoke()
	}
}

// standing is what others may know at any time of who is primary.
type standing struct {
	mu      sync.Mutex
	now     Stand
	changed chan struct{} // closed with the next change
}

// Stand is who is primary, as far as a member knows.
type Stand struct {
	Epoch   uint64
	Primary replica.Name
	Leads   bool // this member is, or is about to be
}

// Stand returns it, and a channel that is closed when it has changed.
func (m *Member) Stand() (Stand, <-chan struct{}) {
	m.stand.mu.Lock()
	defer m.stand.mu.Unlock()
	return m.stand.now, m.stand.changed
}

func (m *Member) publish() {
	s := m.core.Status()
	next := Stand{s.Epoch, s.Primary, s.Leads}
	m.stand.mu.Lock()
	defer m.stand.mu.Unlock()
	if next != m.stand.now {
		m.stand.now = next
		close(m.stand.changed)
		m.stand.changed = make(chan struct{})
	}
}
