package council

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"railyard/examples/replicator/internal/replica"
)

const (
	upkeep       = 50 * time.Millisecond
	reserveEvery = 100 // rounds of upkeep
)

// seat is one run of raft on one log. Council.Reset replaces it, and so does damage to the log.
type seat struct {
	council   *Council
	ctx       context.Context
	end       context.CancelFunc
	close     func() error // calls shutDown once
	work      sync.WaitGroup
	machine   *machine
	store     *storage
	transport *transport
	raft      *raft.Raft
	started   chan struct{} // closed when raft is set
	adjusting chan struct{} // a lock for changes of raft's configuration; unlike a mutex, it lets a test's virtual time advance
	setAside  bool          // Owner: Council.changing; its damaged file has been renamed

	// abstains is set from the loss of the log until it has been fetched again. A vote in between could elect a leader that lacks
	// entries which were committed with this member's help.
	abstains atomic.Bool
}

// takeSeat starts raft. An empty log begins with first, or is fetched from the leader if that is nil.
func (c *Council) takeSeat(first *replica.Roster) (*seat, error) {
	listener, err := c.cfg.Node.Listen(service)
	if err != nil {
		return nil, err
	}
	s := &seat{council: c, started: make(chan struct{}), adjusting: make(chan struct{}, 1)}
	s.ctx, s.end = context.WithCancel(context.Background())
	s.close = sync.OnceValue(s.shutDown)
	s.machine = &machine{ctx: s.ctx, changed: c.cfg.Changed}
	s.store = &storage{ctx: s.ctx, dir: c.cfg.Dir, watch: c.cfg.Watch, abandon: s.abandon}
	s.transport = &transport{seat: s, incoming: make(chan raft.RPC),
		NetworkTransport: raft.NewNetworkTransport(&layer{listener, c.cfg.Node, s.ctx}, pool, dialTime, c.cfg.Log)}
	if err := s.load(first); err != nil {
		return nil, errors.Join(err, s.close())
	}
	s.store.running.Store(true)
	close(s.started)
	s.work.Go(s.transport.forward)
	s.work.Go(s.maintain)
	return s, nil
}

// abandon silences the seat at once, and has the council replace its log.
func (s *seat) abandon() {
	s.end()
	select {
	case s.council.abandoned <- struct{}{}:
	default:
	}
}

// load opens the files and starts raft. The error wraps errDamaged only if the log's contents are known to be unusable.
func (s *seat) load(first *replica.Roster) error {
	snapshots, err := openSnapshots(s.council.cfg) // first, because opening the log writes to it
	if err != nil {
		return err
	}
	err = s.store.catchPanic(func() error { return s.loadLog(first, snapshots) })
	if err != nil {
		return err
	}
	return s.startRaft(snapshots)
}

func (s *seat) loadLog(first *replica.Roster, snapshots *snapshots) error {
	_ = os.Remove(filepath.Join(s.store.dir, reserveFile)) // opening needs space too
	if err := s.store.open(); err != nil {
		return err
	}
	oldest, err := s.store.FirstIndex()
	if err != nil {
		return err
	}
	if oldest == 0 && s.store.number(keyTerm) == 0 {
		err = s.beginLog(first)
	} else {
		err = snapshots.fit(oldest)
	}
	if err != nil {
		return err
	}
	unsealed, err := s.store.verifyLog(snapshots.index)
	if err != nil {
		return err
	}
	if err := s.store.setNumber(keyFormat, format); err != nil {
		return err
	}
	if err := s.store.seal(unsealed); err != nil && !isDiskFull(err) { // the next start goes on with it
		return err
	}
	s.store.reserve()
	s.abstains.Store(s.store.number(keyAbstain) != 0)
	return nil
}

// startRaft turns Raft's panics into errors. The log has been verified, so they say nothing about it.
func (s *seat) startRaft(snapshots *snapshots) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("loading the log and its snapshots: %v", cause)
		}
	}()
	s.raft, err = raft.NewRaft(s.settings(), s.machine, s.store, s.store, snapshots.FileSnapshotStore, s.transport)
	return err
}

func (s *seat) settings() *raft.Config {
	settings := raft.DefaultConfig()
	settings.LocalID = raft.ServerID(s.council.cfg.Node.Address())
	settings.HeartbeatTimeout, settings.ElectionTimeout, settings.LeaderLeaseTimeout = heartbeat, election, lease
	settings.LogOutput, settings.ShutdownOnRemove = s.council.cfg.Log, false
	return settings
}

// beginLog prepares an empty store. After a crash halfway, the seat abstains.
func (s *seat) beginLog(first *replica.Roster) error {
	snapshots := filepath.Join(s.store.dir, snapshotDir)
	err := errors.Join(os.RemoveAll(snapshots), os.MkdirAll(snapshots, 0o700), s.store.setNumber(keyAbstain, 1), syncDir(s.store.dir))
	if err != nil || first == nil {
		return err
	}
	var servers raft.Configuration
	for _, n := range first.Members {
		servers.Servers = append(servers.Servers, raft.Server{ID: raft.ServerID(n), Address: raft.ServerAddress(n)})
	}
	db := s.store.BoltStore
	if err := raft.BootstrapCluster(s.settings(), db, db, raft.NewDiscardSnapshotStore(), s.transport, servers); err != nil {
		return err
	}
	if first.Epoch > 0 {
		data, err := json.Marshal(entry{Recovered: first})
		if err != nil {
			return err
		}
		if err := db.StoreLog(&raft.Log{Index: 2, Term: 1, Type: raft.LogCommand, Data: data}); err != nil {
			return err
		}
	}
	return s.store.setNumber(keyAbstain, 0)
}

func (s *seat) servers() []raft.Server { return s.raft.GetConfiguration().Configuration().Servers }

// maintain does the periodic work until the seat closes.
func (s *seat) maintain() {
	tick := time.NewTicker(upkeep)
	defer tick.Stop()
	elections := pace{term: s.raft.CurrentTerm()}
	for round := 1; ; round++ {
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
		if s.abstains.Load() && s.caughtUp() && s.store.setNumber(keyAbstain, 0) == nil {
			s.abstains.Store(false)
			s.machine.announce()
		}
		s.keepPace(&elections)
		s.adjust()
		if round%reserveEvery == 0 {
			s.store.reserve()
		}
	}
}

// await returns the result of f, or an error when ctx ends. Raft leaves some futures unanswered when it shuts down.
func await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// caughtUp reports whether the log has all that the leader has committed, including an entry of the leader's own term.
func (s *seat) caughtUp() bool {
	commit := s.transport.leaderCommit.Load()
	if commit == 0 || s.raft.AppliedIndex() < commit {
		return false
	}
	var newest raft.Log
	err := s.store.GetLog(commit, &newest)
	return errors.Is(err, raft.ErrLogNotFound) || err == nil && newest.Term == s.raft.CurrentTerm() // not found: it is in a snapshot
}

func (s *seat) shutDown() error {
	list := []error{s.transport.Close()} // first: see storage.SetUint64
	s.end()
	if s.raft != nil {
		list = append(list, s.raft.Shutdown().Error())
	}
	s.work.Wait()
	return errors.Join(append(list, s.store.Close())...)
}
