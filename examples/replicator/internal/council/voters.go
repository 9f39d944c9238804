package council

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"railyard/examples/replicator/internal/replica"
)

// enfranchise gives a vote to the nodes that a command makes members, so that whoever shows as a member can help elect a leader.
func (s *seat) enfranchise(command replica.Command) error {
	roster := s.machine.current()
	next, err := roster.Apply(command)
	if err != nil {
		return err
	}
	for _, n := range next.Members {
		if slices.Contains(rosterOf(s.servers()).Members, n) {
			continue
		}
		if err := await(s.ctx, s.raft.AddVoter(raft.ServerID(n), raft.ServerAddress(n), 0, applyTime)); err != nil {
			return fmt.Errorf("%w: %w", ErrNotAgreed, err)
		}
	}
	return nil
}

// adjust has the leader take one step towards the roster's membership.
func (s *seat) adjust() {
	s.adjusting <- struct{}{}
	defer func() { <-s.adjusting }()
	// The barrier makes sure that the roster is not one from the replay of an old log.
	if s.raft.State() == raft.Leader && s.adjustment() != nil && await(s.ctx, s.raft.Barrier(applyTime)) == nil {
		if step := s.adjustment(); step != nil {
			_ = await(s.ctx, step()) // repeated in the next round
		}
	}
}

// adjustment returns the next step that makes raft's configuration follow the roster, or nil if it does.
func (s *seat) adjustment() func() raft.Future {
	want, have := s.machine.current(), rosterOf(s.servers())
	if !want.Revised {
		return nil
	}
	for _, n := range want.All() {
		id, address := raft.ServerID(n), raft.ServerAddress(n)
		switch {
		case slices.Contains(want.Members, n) && !slices.Contains(have.Members, n):
			return func() raft.Future { return s.raft.AddVoter(id, address, 0, applyTime) }
		case slices.Contains(want.Joining, n) && slices.Contains(have.Members, n): // its promotion was overtaken
			return func() raft.Future { return s.raft.DemoteVoter(id, 0, applyTime) }
		case !slices.Contains(have.All(), n):
			return func() raft.Future { return s.raft.AddNonvoter(id, address, 0, applyTime) }
		}
	}
	for _, n := range have.All() {
		switch {
		case slices.Contains(want.All(), n):
		case string(n) == s.council.cfg.Node.Address():
			return s.raft.LeadershipTransfer // faster than the election that would follow its removal
		default:
			return func() raft.Future { return s.raft.RemoveServer(raft.ServerID(n), 0, applyTime) }
		}
	}
	return nil
}
