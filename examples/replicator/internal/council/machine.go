package council

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"railyard/examples/replicator/internal/replica"
)

// machine is raft's state machine. Owner of calls that change it: raft, one at a time.
type machine struct {
	ctx        context.Context // the seat's; once it has ended, entries may be missing
	changed    func(replica.Roster)
	announcing sync.Mutex // keeps the calls of changed in order

	mu     sync.Mutex
	roster replica.Roster
}

// entry is a command in the log.
type entry struct {
	replica.Command
	Recovered *replica.Roster `json:",omitempty"` // the first roster after a forced recovery
}

// rosterOf returns the roster of epoch 0 that a configuration of raft stands for.
func rosterOf(servers []raft.Server) (r replica.Roster) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			r.Members = append(r.Members, replica.Name(s.ID))
		} else {
			r.Joining = append(r.Joining, replica.Name(s.ID))
		}
	}
	slices.Sort(r.Members)
	r.InSync = r.Members
	return r
}

// StoreConfiguration implements raft.ConfigurationStore. The first roster comes from the log, not from flags, so that a member that
// joins later replays the commands with the same results.
func (m *machine) StoreConfiguration(index uint64, c raft.Configuration) {
	if index == 1 {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.roster = rosterOf(c.Servers)
	}
}

func (m *machine) current() replica.Roster {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.roster
}

// Apply takes a command that was agreed on; whether it fits the roster is decided here, the same everywhere.
func (m *machine) Apply(log *raft.Log) any {
	if m.ctx.Err() != nil {
		return ErrNotAgreed
	}
	var c entry
	if err := json.Unmarshal(log.Data, &c); err != nil {
		return fmt.Errorf("raft: decoding a command (check the members' versions): %w", err)
	}
	roster := m.current()
	if c.Recovered != nil {
		m.set(*c.Recovered)
		return nil
	}
	next, err := roster.Apply(c.Command)
	if err != nil {
		return err
	}
	m.set(next)
	return nil
}

func (m *machine) set(r replica.Roster) {
	m.mu.Lock()
	m.roster = r
	m.mu.Unlock()
	m.announce()
}

// announce passes the roster to Config.Changed.
func (m *machine) announce() {
	m.announcing.Lock()
	defer m.announcing.Unlock()
	m.changed(m.current())
}

// Snapshot implements raft.FSM.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return snapshot(m.current()), nil }

// Restore implements raft.FSM.
func (m *machine) Restore(from io.ReadCloser) error {
	defer from.Close()
	var r replica.Roster
	if err := json.NewDecoder(from).Decode(&r); err != nil {
		return fmt.Errorf("raft: decoding a snapshot: %w", err)
	}
	m.set(r)
	return nil
}

type snapshot replica.Roster

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(replica.Roster(s)); err != nil {
		_ = sink.Cancel()
		return fmt.Errorf("raft: saving a snapshot: %w", err)
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
