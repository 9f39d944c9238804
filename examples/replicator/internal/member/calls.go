package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
)

// callTime is how long a member waits for another one's report.
const callTime = time.Second

var (
	errNoReply = errors.New("does not reply")
)

// request asks a member for a report, and to begin at most one thing.
type request struct {
	ID          uint64
	Epoch       uint64 // that all but Room are meant for
	Handover    *replica.Handover
	Reconfigure *replica.Reconfigure
	Verify      bool
	StopVerify  bool         `json:",omitempty"`
	Evict       uint64       `json:",omitempty"` // a connection's token; see replica.Evict for the next two
	EvictAt     replica.Name `json:",omitempty"`
	EvictNewest uint64       `json:",omitempty"`
	Admit       replica.Name `json:",omitempty"`
	Room        uint64       // the size that the store should be able to grow to
}

// input returns what the request asks of the protocol, or nil.
func (q *request) input() replica.Input {
	switch {
	case q.Handover != nil:
		return *q.Handover
	case q.Reconfigure != nil:
		return *q.Reconfigure
	case q.Verify:
		return replica.Verify{}
	case q.StopVerify:
		return replica.Verify{Stop: true}
	case q.Evict != 0:
		return replica.Evict{Token: q.Evict, Node: q.EvictAt, Newest: q.EvictNewest}
	case q.Admit != "":
		return replica.Readmit{Node: q.Admit}
	}
	return nil
}

// report answers a request.
type report struct {
	ID                  uint64
	Begun               bool
	Refusal             string
	Status              replica.Status
	Roster              replica.Roster
	Size                uint64 // of the store
	Abstains, Adjusting bool
	Leader              replica.Name

	err error // set by the caller's own member, in place of all the rest
}

// peer returns the primary's view of n.
func (r *report) peer(n replica.Name) replica.PeerStatus {
	for _, p := range r.Status.Peers {
		if p.Name == n {
			return p
		}
	}
	return replica.PeerStatus{}
}

// outgoing is a request of this member.
type outgoing struct {
	request
	to      replica.Name
	reply   chan report
	expires time.Duration
}

// incoming is a request whose Room has been checked.
type incoming struct {
	request
	from   replica.Name
	noRoom error
}

// call sends a request to a member, which may be this one, and waits for its report.
func (m *Member) call(ctx context.Context, to replica.Name, q request) (report, error) {
	c := &outgoing{request: q, to: to, reply: make(chan report, 1)}
	m.tell(c)
	select {
	case r := <-c.reply:
		if r.err != nil {
			return r, fmt.Errorf("%s %w", to, r.err)
		}
		return r, nil
	case <-ctx.Done():
		return report{}, ctx.Err()
	case <-m.ctx.Done():
		return report{}, m.ctx.Err()
	}
}

// formatOf returns the protocol version of an admitted peer, or 0. Owner: turn.
func (m *Member) formatOf(n replica.Name) int {
	peers := m.core.Admitted()
	if at := slices.IndexFunc(peers, func(h replica.Hello) bool { return h.Name == n }); at >= 0 {
		return peers[at].Format
	}
	return 0
}

// sendRequest is the part of call that needs a turn.
func (m *Member) sendRequest(c *outgoing) {
	m.lastCall++
	c.ID, c.expires = m.lastCall, m.now()+callTime
	m.calls[c.ID] = c
	switch format := m.formatOf(c.to); {
	case c.to == m.cfg.Settings.Self:
		m.requested(c.to, c.request)
	case format == 0:
		m.reported(report{ID: c.ID, err: errNoReply})
	default:
		m.postJSON(c.to, kindRequest, c.request)
	}
}

func (m *Member) expireCalls() {
	for id, c := range m.calls {
		if m.now() > c.expires {
			m.reported(report{ID: id, err: errNoReply})
		}
	}
}

func (m *Member) reported(r report) {
	if c := m.calls[r.ID]; c != nil {
		delete(m.calls, r.ID)
		c.reply <- r
	}
}

// requested serves a request; the file system is consulted outside the turn.
func (m *Member) requested(from replica.Name, q request) {
	if q.Room == 0 {
		m.serve(incoming{q, from, nil})
		return
	}
	m.work.Go(func() { m.tell(incoming{q, from, m.cfg.Store.CanGrow(int64(q.Room))}) })
}

func (m *Member) serve(q incoming) {
	r := report{ID: q.ID, Roster: m.cfg.Council.Roster(), Size: uint64(m.cfg.Store.Size()), Leader: m.cfg.Council.Leader()}
	health := m.cfg.Council.Health() // after the roster, so that it is at least as new
	r.Abstains, r.Adjusting = health.Abstains, health.Adjusting
	err := q.noRoom
	if in := q.input(); in != nil && q.Epoch == r.Roster.Epoch {
		if err = m.core.Refusal(in); err == nil {
			m.step(in)
			r.Begun = true
		}
	}
	if err != nil && !errors.Is(err, replica.ErrBusy) && !errors.Is(err, replica.ErrNotPrimary) {
		r.Refusal = err.Error()
	}
	r.Status = m.status()
	if q.from == m.cfg.Settings.Self {
		m.reported(r)
		return
	}
	m.postJSON(q.from, kindReport, r)
}

func (m *Member) postJSON(to replica.Name, kind byte, content any) {
	b, err := json.Marshal(content)
	if err != nil {
		m.cfg.Log.Error("a message cannot be encoded", zap.Error(err))
		return
	}
	m.post(to, kind, b)
}
