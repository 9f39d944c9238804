package council

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"railyard/actors"
	"railyard/examples/replicator/internal/diskwatch"
	"railyard/examples/replicator/internal/replica"
)

// Times of raft: a leader that is gone is replaced within one to two seconds.
const (
	heartbeat = 500 * time.Millisecond
	election  = 750 * time.Millisecond
	lease     = 400 * time.Millisecond
	dialTime  = 2 * time.Second
	applyTime = time.Second
	keep      = 2 // snapshots
	pool      = 3 // idle connections to each peer
)

// Config of a council.
type Config struct {
	Node    *actors.Node
	Members []replica.Name       // addresses of all members' nodes, this one's among them; a stored membership overrides them
	Dir     string               // where raft keeps its log
	Changed func(replica.Roster) // is told each new roster, in order, by raft's goroutine: it must not wait for anything
	Log     io.Writer            // raft's words; nil: nowhere

	// Managed says that a member will call Gate and Reset. Until then the council talks to no peer, and begins no log of its own.
	Managed bool
	// Watch, if set, times the writes to the log.
	Watch *diskwatch.Watch
}

// Why a command was not agreed on; compare with errors.Is. Those of Roster.Apply besides.
var (
	// ErrNotLeader: another member has to propose it.
	ErrNotLeader = errors.New("raft: this member is not the leader")
	// ErrNotAgreed: it may be yet.
	ErrNotAgreed = errors.New("raft: proposal timed out (check the roster before retrying)")
	// ErrStart is wrapped by errors of Start.
	ErrStart = errors.New("raft: cannot start")
)

// Council is a member's seat.
type Council struct {
	cfg        *Config
	configured *replica.Roster
	damage     atomic.Pointer[error] // the latest
	gate       atomic.Pointer[func(replica.Name) bool]
	seat       atomic.Pointer[seat]
	suspended  atomic.Bool
	changing   sync.Mutex          // serializes changes of seat
	abandoned  chan struct{}       // a seat has found its log damaged; holds one signal
	stop       *context.CancelFunc // a pointer, so that the type stays comparable
	work       sync.WaitGroup
}

// Start takes the seat. Unless it is Managed, a member without a log begins with the roster of replica.Found. A damaged log is set
// aside and fetched from the leader, now or whenever the damage shows. Any other failure leaves it in place. The error wraps ErrStart.
func Start(cfg Config) (c *Council, err error) {
	configured, err := replica.Found(cfg.Members)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrStart, err)
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrStart, err)
	}
	if cfg.Log == nil {
		cfg.Log = io.Discard
	}
	c = &Council{cfg: &cfg, configured: &configured, abandoned: make(chan struct{}, 1)}
	first, path := &configured, filepath.Join(cfg.Dir, dbFile)
	if cfg.Managed {
		first = nil
	}
	s, err := c.takeSeat(first)
	if errors.Is(err, errDamaged) {
		if err = c.setAside(err); err == nil {
			s, err = c.takeSeat(nil)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrStart, path, err)
	}
	c.seat.Store(s)
	ctx, stop := context.WithCancel(context.Background())
	c.stop = &stop
	c.work.Go(func() { c.replaceAbandoned(ctx) })
	return c, nil
}

// Gate restricts the council to the peers for which admits returns true. It must not block.
func (c *Council) Gate(admits func(replica.Name) bool) { c.gate.Store(&admits) }

func (c *Council) admits(n replica.Name) bool {
	if admits := c.gate.Load(); admits != nil {
		return (*admits)(n)
	}
	return !c.cfg.Managed
}

// Reset discards this member's log. The new one begins with first; if that is nil, the member abstains until it has fetched the leader's.
func (c *Council) Reset(first *replica.Roster) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	s := c.seat.Load()
	if first == nil && s.raft.CurrentTerm() == 0 {
		return nil
	}
	err := errors.Join(s.close(), os.Remove(filepath.Join(c.cfg.Dir, dbFile)))
	if err == nil {
		s, err = c.takeSeat(first)
	}
	if err != nil {
		return fmt.Errorf("resetting the Raft log: %w", err)
	}
	c.seat.Store(s)
	return nil
}

// Roster returns the newest roster that this member knows. Until it has heard from a leader, that may be one of epoch 0 with the
// members last stored, or with those of the Config.
func (c *Council) Roster() replica.Roster {
	s := c.seat.Load()
	if r := s.machine.current(); r.Epoch > 0 && !s.abstains.Load() {
		return r
	}
	if r := c.Stored(); len(r.Members) > 0 {
		return r
	}
	return c.Configured()
}

// Stored returns the membership in this member's log as a roster of epoch 0, without members if there is no log.
func (c *Council) Stored() replica.Roster { return rosterOf(c.seat.Load().servers()) }

// Configured returns the roster of epoch 0 for Config.Members.
func (c *Council) Configured() replica.Roster { return *c.configured }

// Health is the condition of a member's seat.
type Health struct {
	Abstains  bool  // it has no complete log, and so no vote
	Adjusting bool  // raft's voters are not those of the roster yet
	Damage    error // why the log was last set aside
	Disk      error // why the log cannot be written, or has no reserve of space
}

// Health returns the condition of this member's seat.
func (c *Council) Health() Health {
	s := c.seat.Load()
	h := Health{Abstains: s.abstains.Load(), Adjusting: s.adjustment() != nil}
	if err := c.damage.Load(); err != nil {
		h.Damage = *err
	}
	if err := s.store.trouble.Load(); err != nil {
		h.Disk = *err
	}
	return h
}

// Resign passes the leadership on, if this member has it, and waits for that until ctx ends.
func (c *Council) Resign(ctx context.Context) error {
	if !c.Leads() {
		return nil
	}
	s := c.seat.Load()
	return await(ctx, s.raft.LeadershipTransfer())
}

// Suspend cuts this member off from the group until Resume. It is for a disk that hangs: Raft's main loop then waits for it, but a leader
// keeps sending heartbeats. If this member leads, the first of successors that can be reached starts an election at once.
func (c *Council) Suspend(successors []replica.Name) {
	leads := c.Leads()
	c.suspended.Store(true)
	if leads {
		go c.seat.Load().transport.callElection(successors) // ends within the transport's timeouts
	}
}

// Resume undoes Suspend.
func (c *Council) Resume() { c.suspended.Store(false) }

// Leader names the member that leads, as far as this one knows; empty: nobody.
func (c *Council) Leader() replica.Name {
	if c.suspended.Load() {
		return "" // what Raft says may be long out of date
	}
	_, id := c.seat.Load().raft.LeaderWithID()
	return replica.Name(id)
}

// Leads reports whether this member is the leader.
func (c *Council) Leads() bool {
	return !c.suspended.Load() && c.seat.Load().raft.State() == raft.Leader
}

// Propose has the council agree on a command. It waits for that, a second at most. The error is ErrNotLeader, ErrNotAgreed, or why the
// command does not fit the roster (replica.ErrOvertaken and others).
func (c *Council) Propose(command replica.Command) error {
	data, err := json.Marshal(command)
	if err != nil {
		return fmt.Errorf("raft: encoding a command: %w", err)
	}
	s := c.seat.Load()
	if command.Change != nil {
		s.adjusting <- struct{}{}
		defer func() { <-s.adjusting }()
		if err := s.enfranchise(command); err != nil {
			return err
		}
	}
	f := s.raft.Apply(data, applyTime)
	switch err := await(s.ctx, f); {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return ErrNotLeader
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNotAgreed, err)
	}
	if refused, ok := f.Response().(error); ok {
		return refused
	}
	s.raft.Barrier(applyTime) // followers learn of a commit with the next entry, or else up to 100 ms later
	return nil
}

// Close stops this Raft instance.
func (c *Council) Close() error {
	(*c.stop)()
	c.work.Wait()
	c.changing.Lock()
	defer c.changing.Unlock()
	return c.seat.Load().close()
}
