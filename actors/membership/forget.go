package membership

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"

	"railyard/internal/protoactor"
)

const (
	// relayRounds is for how many rounds of gossip a state is passed on after it has changed.
	relayRounds = 10
	// A state is kept for keepSilent after it has changed, and for at least keepRounds and twice Config.Timeout.
	keepSilent = time.Minute
	keepRounds = 50
	// resendEvery is how often a member sends all of its own state again.
	resendEvery = keepSilent / 2
)

// memory makes protoactor's gossip forget the processes that have ended. The gossip actor owns it.
//
// The gossip knows a process by its actor system's ID, which no view has. But a process that runs changes its state in each round, by its
// heartbeat. So a state is dropped when it has not changed for long. It is passed on only if it has been seen to change lately, or each
// newcomer would bring back what the others have just dropped.
//
// Time is counted in rounds, so that a pause of this process makes nobody look silent.
type memory struct {
	self    string
	keep    int // rounds
	unblock func(ids ...string)
	// state and sent are protoactor's own fields.
	state **cluster.GossipState
	sent  *map[string]int64

	round   int
	changes map[string]change // by system ID
	members *cluster.MemberSet
	resent  time.Time
}

// change is the latest one of a state. first means that no earlier version has been seen, so it may be of any age.
type change struct {
	sequence int64
	round    int
	first    bool
}

func newMemory(c *cluster.Cluster, a *cluster.GossipActor, cfg *Config, unblock func(ids ...string)) (*memory, error) {
	state, sent, err := protoactor.GossipMemory[cluster.Gossip, cluster.Informer, cluster.GossipState](a)
	return &memory{
		self: c.ActorSystem.ID, keep: max(keepRounds, int(max(keepSilent, 2*cfg.Timeout)/c.Config.GossipInterval)), unblock: unblock,
		state: state, sent: sent, changes: make(map[string]change), members: cluster.NewMemberSet(nil),
	}, err
}

// setView takes a new view. This member may be back from a partition, in which the others have dropped its state.
func (m *memory) setView(members cluster.Members) {
	m.members = cluster.NewMemberSet(members)
	m.resent = time.Time{}
}

// runRound drops the silent states, and calls send while protoactor sees only those that may be passed on.
func (m *memory) runRound(now time.Time, send func()) {
	m.round++
	all := (*m.state).GetMembers()
	relayed := make(map[string]*cluster.GossipMemberState)
	var dropped []string
	for id, state := range all {
		switch last := m.note(id, state); {
		case id == m.self, !last.first && m.round-last.round < relayRounds:
			relayed[id] = state
		case m.round-last.round > m.keep:
			dropped = append(dropped, id)
			delete(all, id)
			delete(m.changes, id)
		}
	}
	if len(dropped) > 0 {
		m.unblock(dropped...) // protoactor has blocked them for their heartbeats
		m.forgetSent(func(_, owner string) bool { return all[owner] == nil })
	}
	if now.Sub(m.resent) >= resendEvery {
		m.resent = now
		m.forgetSent(func(receiver, owner string) bool { return owner == m.self || !m.members.ContainsID(receiver) })
	}
	(*m.state).Members = relayed
	defer func() { (*m.state).Members = all }()
	send()
}

// note returns the latest change of a state.
func (m *memory) note(id string, state *cluster.GossipMemberState) change {
	var sequence int64
	for _, value := range state.GetValues() {
		sequence = max(sequence, value.GetSequenceNumber())
	}
	if last, known := m.changes[id]; !known || sequence > last.sequence {
		m.changes[id] = change{sequence: sequence, round: m.round, first: !known}
	}
	return m.changes[id]
}

// forgetSent makes protoactor forget what it has sent to a member of an owner's state.
func (m *memory) forgetSent(match func(receiver, owner string) bool) {
	maps.DeleteFunc(*m.sent, func(key string, _ int64) bool {
		_, rest, _ := strings.Cut(key, ".") // the receiver's ID has one dot
		_, owner, _ := strings.Cut(rest, ".")
		return match(strings.TrimSuffix(key, "."+owner), owner)
	})
}

// unblocker returns a function that removes IDs from protoactor's block list.
func unblocker(list *remote.BlockList) (func(ids ...string), error) {
	replace, err := protoactor.BlockListEditor(list)
	return func(ids ...string) {
		replace(func() *remote.BlockList {
			shorter := remote.NewBlockList()
			shorter.Block(slices.DeleteFunc(list.BlockedMembers().ToSlice(), func(id string) bool { return slices.Contains(ids, id) })...)
			return shorter
		})
	}, err
}
