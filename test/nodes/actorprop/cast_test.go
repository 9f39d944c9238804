package main

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
)

// note is the only remote message. The ledger knows the rest about it.
type note struct{ id, size int }

func (n *note) Hash() string { return strconv.Itoa(n.id) }

type notes struct{}

func (notes) Name() string { return "notes" }

func (notes) TypeName(m any) string {
	if _, ok := m.(*note); ok {
		return "note"
	}
	return ""
}

func (notes) Encode(m any) ([]byte, error) {
	b := make([]byte, m.(*note).size)
	binary.BigEndian.PutUint64(b, uint64(m.(*note).id))
	return b, nil
}

func (notes) Decode(_ string, b []byte) (any, error) {
	return &note{int(binary.BigEndian.Uint64(b)), len(b)}, nil
}

// life is one incarnation of a node.
type life struct {
	*actorstest.Node
	clients []*actor.PID
	retries atomic.Int32
	// Owner of the rest: ledger.mu.
	ended    time.Time
	shutdown *fault
}

// target is something that messages are sent to.
type target struct {
	node     int
	id, kind string
	life     *life // set if the id is generated, and so means one incarnation
	// Owner of the rest: ledger.mu.
	stopped    bool // it was told to stop
	terminated time.Time
}

func with(option actor.PropsOption) func(actor.ReceiveFunc) *actor.Props {
	return func(f actor.ReceiveFunc) *actor.Props { return actor.PropsFromFunc(f, option) }
}

func pool(of func(int, ...actor.PropsOption) *actor.Props, box actor.MailboxProducer) func(actor.ReceiveFunc) *actor.Props {
	return func(f actor.ReceiveFunc) *actor.Props { return of(3, actor.WithFunc(f), actor.WithMailbox(box)) }
}

// kinds has every stock mailbox, dispatcher and routing strategy.
var kinds = map[string]func(actor.ReceiveFunc) *actor.Props{
	"default":    with(actor.WithMailbox(actor.Unbounded())),
	"lockfree":   with(actor.WithMailbox(actor.UnboundedLockfree())),
	"priority":   with(actor.WithMailbox(actor.UnboundedPriority())),
	"mpsc":       with(actor.WithMailbox(actor.UnboundedPriorityMpsc())),
	"bounded":    with(actor.WithMailbox(actor.Bounded(4))),
	"dropping":   with(actor.WithMailbox(actor.BoundedDropping(4))),
	"batching":   with(actor.WithMailbox(actors.Mailbox())),
	"inline":     with(actor.WithDispatcher(actor.NewSynchronizedDispatcher(10))),
	"roundrobin": pool(router.NewRoundRobinPool, actor.Unbounded()),
	"random":     pool(router.NewRandomPool, actor.Bounded(4)),
	"hash":       pool(router.NewConsistentHashPool, actors.Mailbox()),
	"broadcast":  pool(router.NewBroadcastPool, actor.Unbounded()),
}

var kindNames = slices.Sorted(maps.Keys(kinds))

// job is a local message that has an actor do something from inside Receive.
type job func(actor.Context)

// worker returns an actor that checks each note, calls work, and then forwards or answers it.
func (p *program) worker(work func()) actor.ReceiveFunc {
	return func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case job:
			m(ctx)
		case *note:
			known, _ := p.systems.Load(ctx.ActorSystem())
			at, self := known.(*life), ctx.Self().Id
			r := p.received(m, at, self)
			work()
			request := r
			if r.answers != nil { // it was forwarded
				request = r.answers
			}
			next := &record{note: *m, from: at, stream: self, answers: request}
			switch sender := ctx.Sender(); {
			case r.forward != nil:
				next.to, next.address = r.forward, p.cluster.Address(r.forward.node, 0)
				*m = *p.add(next)
				p.locked(func() { r.forwarded = next })
				ctx.Forward(next.pid())
			case sender != nil:
				next.to, next.address = &target{node: request.from.Index, id: sender.Id, life: request.from}, sender.Address
				if strings.HasPrefix(sender.Id, "future") {
					next.to.kind = "future"
				}
				ctx.Respond(p.add(next))
			}
		}
	}
}

func (r *record) pid() *actor.PID { return actor.NewPID(r.address, r.to.id) }

func sleeping(d time.Duration) func() { return func() { time.Sleep(d) } }

func (p *program) configure(_ int, c *actors.Config) {
	c.MaxMessage, c.Window, c.OutageLimit, c.SendWait = maxMessage, window, outageLimit, 20*time.Second
	c.Serializers, c.Kinds, c.EndOnRefusal = []actors.Serializer{notes{}}, map[string]*actor.Props{}, p.rng.IntN(4) == 0
	c.CancelWait, c.Kinds["tracked"] = cancelWait, actor.PropsFromFunc(p.tracked)
	c.Errors, c.Kinds["linked"] = map[string]error{"oracle": errOracle}, actor.PropsFromFunc(p.linkedChild)
	for _, kind := range kindNames {
		c.Kinds[kind] = kinds[kind](p.worker(func() {}))
	}
}

// setup gives a new incarnation one named actor of each kind, a slow one, and clients with generated ids.
func (p *program) setup(n *actorstest.Node) {
	l := &life{Node: n}
	p.lives[n.Index] = l
	p.systems.Store(n.System, l)
	named := map[string]*actor.Props{"slow": actor.PropsFromFunc(p.worker(sleeping(time.Second))), "quick": actor.PropsFromFunc(p.worker(func() {}))}
	named["late"] = actor.PropsFromFunc(p.worker(sleeping(lateReply)))
	for _, kind := range kindNames {
		named[kind] = kinds[kind](p.worker(sleeping(time.Duration(p.rng.IntN(3)) * time.Millisecond)))
	}
	for name, props := range named {
		_, err := n.System.Root.SpawnNamed(props, name)
		require.NoError(p.t, err)
	}
	p.setupCalls(l)
	for range 2 {
		l.clients = append(l.clients, n.System.Root.Spawn(named["quick"]))
	}
	n.System.EventStream.Subscribe(func(event any) {
		switch e := event.(type) {
		case *actors.MessageUndelivered:
			if m, ok := e.Message.(*note); ok {
				if r := p.undelivered(m, l, e.Cause); errors.Is(e.Cause, rma.ErrPeerRestarted) && l.retries.Add(1) == 1 {
					to := &target{node: r.to.node, id: "quick"}
					p.ask(n.System.Root, &record{size: 8, from: l, stream: "retry", to: to, address: r.address, retry: true})
				}
			}
		case *actor.DeadLetterEvent:
			if m, ok := e.Message.(*note); ok {
				p.deadLetter(m)
			}
		}
	})
}

// ask sends a request with a future, whose result is checked when it comes.
func (p *program) ask(from actor.SenderContext, r *record) {
	r.future = true
	f := from.RequestFuture(r.pid(), p.add(r), time.Hour)
	go func() {
		result, err := f.Result()
		p.resolved(r, result, err)
	}()
}
