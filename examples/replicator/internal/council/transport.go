package council

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"railyard/examples/replicator/internal/replica"
)

var (
	errNotAdmitted = errors.New("the peer is not known to hold the same volume")
	errAbstaining  = errors.New("this member does not vote until it has fetched the log")
	errSuspended   = errors.New("this member's disk has failed")
)

// transport keeps raft from talking to peers of another volume, whose logs it would mix with its own, and from taking part in
// elections while the seat abstains.
type transport struct {
	*raft.NetworkTransport
	seat         *seat
	incoming     chan raft.RPC
	leaderCommit atomic.Uint64 // as last announced
}

// allow returns why a request must not be sent to or accepted from a peer.
func (t *transport) allow(peer raft.ServerID, election bool) error {
	switch {
	case t.seat.ctx.Err() != nil || !t.seat.council.admits(replica.Name(peer)):
		return errNotAdmitted
	case t.seat.council.suspended.Load():
		return errSuspended
	case election && t.seat.abstains.Load():
		return errAbstaining
	}
	return nil
}

// screen rejects an incoming request that is not allowed, and reports whether raft may have it.
func (t *transport) screen(rpc raft.RPC) bool {
	var from raft.ServerID
	if h, ok := rpc.Command.(raft.WithRPCHeader); ok {
		from = raft.ServerID(h.GetRPCHeader().ID)
	}
	entries, replicates := rpc.Command.(*raft.AppendEntriesRequest)
	_, installs := rpc.Command.(*raft.InstallSnapshotRequest)
	if err := t.allow(from, !replicates && !installs); err != nil {
		rpc.Respond(nil, err)
		return false
	}
	if replicates && entries.LeaderCommitIndex > 0 {
		t.leaderCommit.Store(entries.LeaderCommitIndex)
	}
	return true
}

// forward passes requests to raft until the seat closes.
func (t *transport) forward() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if !t.screen(rpc) {
				continue
			}
			select {
			case t.incoming <- rpc:
			case <-time.After(dialTime): // Raft waits for the disk, and the sender has given up; its connection must not pile up here
				rpc.Respond(nil, errSuspended)
			case <-t.seat.ctx.Done():
			}
		case <-t.seat.ctx.Done():
			return
		}
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.incoming }

// SetHeartbeatHandler implements raft.Transport.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if t.screen(rpc) {
			handle(rpc)
		}
	})
}

// AppendEntriesPipeline implements raft.Transport. A pipeline would bypass the checks.
func (*transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport. It waits for an absent follower, because after repeated failures raft would back off for
// ten seconds, and a returning member would learn the roster that much later.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	s := t.seat
	for t.allow(id, false) != nil {
		<-s.started
		if s.ctx.Err() != nil || s.council.suspended.Load() || s.raft.State() != raft.Leader || s.raft.CurrentTerm() != q.Term ||
			!slices.ContainsFunc(s.servers(), func(x raft.Server) bool { return x.ID == id }) {
			return errNotAdmitted
		}
		time.Sleep(upkeep)
	}
	return t.NetworkTransport.AppendEntries(id, to, q, r)
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	if err := t.allow(id, true); err != nil {
		return err
	}
	return t.NetworkTransport.RequestVote(id, to, q, r)
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest,
	r *raft.RequestPreVoteResponse,
) error {
	if err := t.allow(id, true); err != nil {
		return err
	}
	return t.NetworkTransport.RequestPreVote(id, to, q, r)
}

// callElection does the last step of a leadership transfer, without Raft's main loop. If it fails, the followers time out.
func (t *transport) callElection(successors []replica.Name) {
	self := []byte(t.LocalAddr())
	q := raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax, ID: self, Addr: self}
	for _, n := range successors {
		if t.TimeoutNow(raft.ServerID(n), raft.ServerAddress(n), &q, new(raft.TimeoutNowResponse)) == nil {
			return
		}
	}
}
