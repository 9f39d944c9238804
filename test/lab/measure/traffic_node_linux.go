package main

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rail"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab/trial"
)

const echoPort = 7401

// trafficNode is the state of a traffic node's process.
type trafficNode struct {
	node
	trafficRole
	keeper func() *actor.PID // the peer's actor, which answers each request with its region's key

	mu                  sync.Mutex
	total               state
	recent              figures
	lastPut, lastAnswer time.Time
}

func (role trafficRole) serve(base node) {
	n := &trafficNode{node: base, trafficRole: role, total: state{Events: map[string]int{}}}
	n.keeper = sync.OnceValue(func() *actor.PID { return actor.NewPID(n.Snapshot().Endpoints[0].Peer, "keeper") })
	n.takeFigures()
	go n.count(n.Events().Subscribe(context.Background()))
	key := n.expose(max(max(role.Putters, 1)*role.PutSize, role.RequestSize))
	n.spawn("keeper", func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			c.Respond(key)
		}
	})
	if role.Kind == streamRequest {
		listener := must(n.Listen("keeper"))
		go func() { confirmBlocks(must(listener.Accept())) }()
	}
	for range role.Spinners {
		n.root.Send(n.root.Spawn(actor.PropsFromFunc(spin)), struct{}{})
	}
	if role.Echo {
		go echo(must(net.Listen("tcp", serverAddress(0, echoPort))))
	}
	handle(n.commands, connectCommand, func(ctx context.Context, address string) { must(n.Connect(ctx, address)) })
	handle(n.commands, drainCommand, func(ctx context.Context, nic string) { try(n.Drain(ctx, nic)) })
	handle(n.commands, undrainCommand, func(_ context.Context, nic string) { try(n.Undrain(nic)) })
	handle(n.commands, loadCommand, n.load)
	stateCommand.Handle(n.commands, func(nodeproc.None) (state, error) { return n.state(), nil })
	figuresCommand.Handle(n.commands, func(nodeproc.None) (figures, error) { return n.takeFigures(), nil })
	askCommand.Handle(n.commands, func(nodeproc.None) (time.Duration, error) {
		began := time.Now()
		n.ask()
		return time.Since(began), nil
	})
}

// handle registers a command that has no result, and bounds its time.
func handle[In any](s *nodeproc.Server, c nodeproc.Command[In, nodeproc.None], run func(context.Context, In)) {
	c.Handle(s, func(argument In) (nodeproc.None, error) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return nodeproc.None{}, attempt(func() { run(ctx, argument) })
	})
}

// spin computes for 20 ms on each message, and sends itself the next.
func spin(c actor.Context) {
	if _, ok := c.Message().(struct{}); ok {
		for began := time.Now(); time.Since(began) < 20*ms; {
			continue
		}
		c.Send(c.Self(), struct{}{})
	}
}

func echo(listener net.Listener) {
	conn := must(listener.Accept())
	_, _ = io.Copy(conn, conn) // until the client is killed
}

func (n *trafficNode) count(events <-chan rail.Event) {
	for e := range events {
		n.mu.Lock()
		n.total.Events[e.Kind.String()]++
		if e.Kind == rail.RailRetired {
			nic := trial.Rail(e.Remote)
			n.recent.Failovers[nic] = max(n.recent.Failovers[nic], e.Gap)
		}
		n.mu.Unlock()
	}
}

func (n *trafficNode) state() state {
	now := n.Snapshot()
	peers := now.Endpoints
	var wire wireBytes
	try(json.Unmarshal(must(json.Marshal(now.Totals)), &wire)) // earlier releases lack a field
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(peers) > 0 {
		n.total.Rails = peers[0].Rails
	}
	return state{n.total.Bytes, maps.Clone(n.total.Events), n.total.Rails, wire}
}

func (n *trafficNode) takeFigures() figures {
	n.mu.Lock()
	defer n.mu.Unlock()
	taken := n.recent
	n.recent = figures{Failovers: map[int]time.Duration{}}
	return taken
}

func (n *trafficNode) ask() []byte {
	return must(n.root.RequestFuture(n.keeper(), make([]byte, n.RequestSize), 2*patience).Result()).([]byte)
}

// load starts pipelined puts and serial requests to the peer.
func (n *trafficNode) load(ctx context.Context, plain bool) {
	peer := must(n.Connect(ctx, n.keeper().GetAddress()))
	var key rma.Key
	try(key.UnmarshalBinary(n.ask()))
	n.lastPut, n.lastAnswer = time.Now(), time.Now()
	for i := range n.Putters {
		go func() {
			data := make([]byte, n.PutSize)
			for {
				began := time.Now()
				try(peer.Put(context.Background(), key, uint64(i*n.PutSize), data))
				n.mu.Lock()
				n.total.Bytes += n.PutSize
				n.recent.Bytes += n.PutSize
				n.recent.SlowestPut = max(n.recent.SlowestPut, time.Since(began))
				n.progressed(&n.lastPut)
				n.mu.Unlock()
			}
		}()
	}
	for range max(n.Callers, 1) {
		go n.repeat(n.request(ctx, key), func(took time.Duration) {
			n.recent.Requests = append(n.recent.Requests, took)
			n.progressed(&n.lastAnswer)
		})
	}
	if plain {
		conn, data := must(net.Dial("tcp", serverAddress(0, echoPort))), make([]byte, n.RequestSize)
		go n.repeat(func() {
			must(conn.Write(data))
			must(io.ReadFull(conn, data))
		}, func(took time.Duration) { n.recent.Plain = append(n.recent.Plain, took) })
	}
}

// request returns a function that makes one request of the role's kind.
func (n *trafficNode) request(ctx context.Context, key rma.Key) func() {
	peer, data := must(n.Connect(ctx, n.keeper().GetAddress())), make([]byte, n.RequestSize)
	switch n.Kind {
	case putRequest:
		return func() { try(peer.Put(context.Background(), key, 0, data)) }
	case getRequest:
		return func() { try(peer.Get(context.Background(), key, 0, data)) }
	case streamRequest:
		conn := must(n.Dial(ctx, n.keeper().GetAddress(), "keeper"))
		return func() {
			must(conn.Write(data))
			must(io.ReadFull(conn, data[:1]))
		}
	default:
		return func() { n.ask() }
	}
}

// repeat makes requests forever, and calls record with the latency of each while it holds mu.
func (n *trafficNode) repeat(request func(), record func(time.Duration)) {
	for {
		began := time.Now()
		request()
		took := time.Since(began)
		n.mu.Lock()
		record(took)
		n.mu.Unlock()
		time.Sleep(max(n.Pause, n.Period-took))
	}
}

// progressed records the time since the last completion of one kind. The caller holds mu.
func (n *trafficNode) progressed(last *time.Time) {
	n.recent.Stall = max(n.recent.Stall, time.Since(*last))
	*last = time.Now()
}
