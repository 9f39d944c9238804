package member

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/endpoint"
	"railyard/examples/replicator/internal/replica"
	"railyard/rail"
	"railyard/rma"
)

// link is the way to a member.
type link struct {
	name     replica.Name
	endpoint *endpoint.Endpoint // Owner: turn; nil: it cannot be spoken to
	ctx      context.Context
	end      context.CancelFunc
	wanted   time.Duration                     // Owner: turn; when it was last needed
	admitted atomic.Pointer[endpoint.Endpoint] // over which the peer has been admitted
	out      outbox
	shown    atomic.Pointer[endpoint.Endpoint]
	scarce   int64         // bytes under way from which on their ends are waited for
	many     chan struct{} // there are so many; room for one notice

	mu    sync.Mutex
	puts  []*put // Owner: mu; in the order in which they were started. At most what the replica.Member has open
	bytes int64  // Owner: mu; of puts
}

func newLink(node *actors.Node, name replica.Name, staging int64) *link {
	at := actor.NewPID(string(name), Mailbox)
	now, done := context.WithCancel(context.Background())
	done() // a Send that waits for nothing
	try := func(letter *wrapperspb.BytesValue) error { return node.Send(now, at, letter) }
	return &link{name: name, scarce: staging / 2, many: make(chan struct{}, 1), out: outbox{try: try}}
}

// put is one that may be under way.
type put struct {
	stream replica.Stream
	item   uint64
	data   []byte
	op     *rma.Op
}

// linked says that a member has an endpoint, or none any more.
type linked struct {
	link     *link
	endpoint *endpoint.Endpoint
}

// retryConnect is the pause before the next attempt to reach a member.
const retryConnect = 100 * time.Millisecond

// keepUp holds an endpoint to a member, for as long as this one lives.
func (m *Member) keepUp(l *link) {
	if !m.cfg.PeerCheck.Admits(l.ctx, l.name) {
		return
	}
	for {
		e, err := m.cfg.Node.Connect(l.ctx, string(l.name))
		if err == nil {
			m.tell(linked{l, e})
			select {
			case <-e.Done():
				m.cfg.Log.Info("member unreachable", zap.String("member", string(l.name)), zap.Error(e.Err()))
			case <-l.ctx.Done():
				return
			}
			m.tell(linked{l, nil})
		}
		select {
		case <-time.After(retryConnect):
		case <-l.ctx.Done():
			return
		}
	}
}

// linked takes over a new endpoint.
func (m *Member) linked(n linked) {
	l := n.link
	if l.ctx.Err() != nil {
		return
	}
	l.endpoint, l.out.waiting = n.endpoint, nil
	l.shown.Store(n.endpoint)
	if n.endpoint == nil {
		m.step(replica.Down{Peer: l.name})
		return
	}
	m.step(replica.Up{Peer: l.name})
}

// add notes a put. Its end only frees memory, so mostly it is enough to look for it when something else has come from the member; where
// that memory gets scarce, follow waits for it.
func (l *link) add(p *put) {
	l.mu.Lock()
	l.puts = append(l.puts, p)
	l.bytes += int64(len(p.data))
	many := l.bytes >= l.scarce
	l.mu.Unlock()
	if many {
		notify(l.many)
	}
}

// idle reports whether no put is in flight.
func (l *link) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.puts) == 0
}

// oldest gives the put to wait for; nil: memory is not scarce.
func (l *link) oldest() *put {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes < l.scarce {
		return nil
	}
	return l.puts[0]
}

// ended takes off those that have ended, up to the first that has not.
func (l *link) ended() (list []*put) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for ; n < len(l.puts) && l.puts[n].op.Finished(); n++ {
		l.bytes -= int64(len(l.puts[n].data))
		list = append(list, l.puts[n])
	}
	l.puts = slices.Delete(l.puts, 0, n)
	return list
}

// look takes note of puts that have ended. Owner: turn.
func (m *Member) look(l *link) { m.ended(l.ended()) }

// ended is told how puts ended. Owner: turn.
func (m *Member) ended(puts []*put) {
	for _, p := range puts {
		m.sources.left(p.data)
		m.step(replica.PutDone{Stream: p.stream, Item: p.item, Well: p.op.Err() == nil})
	}
}

// follow tells how puts ended while memory is scarce, in the order in which they were started.
func (m *Member) follow(l *link) {
	for {
		p := l.oldest()
		if p == nil {
			select {
			case <-l.many:
			case <-l.ctx.Done():
				return
			}
			continue
		}
		select {
		case <-p.op.Done():
			m.tell(l.ended())
		case <-l.ctx.Done():
			return
		}
	}
}

// cancel takes back all puts of a stream. It does not wait for verdicts that a peer would have to give: none of this memory is used again.
func (m *Member) cancel(s replica.Stream) {
	l := m.links()[s.Peer]
	if l == nil {
		return
	}
	l.mu.Lock()
	var ops []*rma.Op
	for _, p := range l.puts {
		if p.stream == s {
			ops = append(ops, p.op)
		}
	}
	l.mu.Unlock()
	if len(ops) == 0 {
		return
	}
	m.work.Go(func() {
		now, done := context.WithCancel(context.Background())
		done()
		for _, op := range ops {
			_ = op.Cancel(now) // its end is told as any other
		}
	})
}

// Rails gives the state of each rail to a member; none where it cannot be spoken to.
func (m *Member) Rails(n replica.Name) []rail.Status {
	l := m.links()[n]
	if l == nil {
		return nil
	}
	e := l.shown.Load()
	if e == nil {
		return nil
	}
	return e.Rails()
}
