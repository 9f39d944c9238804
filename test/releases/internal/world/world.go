// Package world runs a program on real nodes in virtual time, and measures its flows.
package world

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"
	"github.com/asynkron/protoactor-go/extensions"

	"railyard/test/releases/internal/network"
	"railyard/test/releases/internal/program"
)

// Node is an actors.Node of any release.
type Node interface {
	Send(ctx context.Context, to *actor.PID, message any) error
	AskAsync(to *actor.PID, message any, self *actor.PID) error
	Connect(ctx context.Context, address string) error
	Expose(buf []byte) (key []byte, err error)
	Put(ctx context.Context, address string, key, data []byte, op program.Op) error
	Call(to *actor.PID, message any) error
	Listen(service string) (net.Listener, error)
	Dial(ctx context.Context, address, service string) (net.Conn, error)
	Shutdown(ctx context.Context) error
}

// Setup is what a node starts with.
type Setup struct {
	Program     *program.Program
	System      *actor.ActorSystem
	Host        *network.Host
	Addresses   []string
	Serializer  Serializer
	Undelivered func(message any, cause error)
}

// Starter starts a node of one release.
type Starter func(Setup) (Node, error)

// Expired returns a context for a send that cannot wait.
func Expired() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

type site struct {
	Node
	root *actor.RootContext
	host *network.Host
	// sending counts the node's flows that have not ended.
	sending sync.WaitGroup
	// stopped is closed when Shutdown has returned, after so long.
	stopped  chan struct{}
	stopping time.Duration
}

type world struct {
	*program.Program
	*ledger
	sites []*site
	// launch starts a node's first or second process.
	launch func(node, process int) *site
	// ended has a channel for each flow, which is closed when it ends. released is closed when targets stop being slow or stuck.
	ended    []chan struct{}
	released chan struct{}
}

func address(node, rail int) string { return fmt.Sprintf("node%d-rail%d:7400", node, rail) }

// run must be called in a synctest bubble, whose goroutines it leaves running.
func run(p *program.Program, starters [2]Starter, trace bool) Result {
	w := &world{Program: p, ledger: newLedger(p, trace), released: make(chan struct{})}
	links := network.New(func(a, b int) network.Link {
		peer := &p.Nodes[max(a, b)]
		return network.Link{Delay: peer.Delay, Rate: peer.Rate}
	}, w.payloads)
	logs := slog.DiscardHandler
	if trace {
		logs = slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	}
	template := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(logs) }))
	before := liveHeap()
	w.launch = func(node, process int) *site {
		start := starters[0]
		if p.Nodes[node].Old {
			start = starters[1]
		}
		return w.startNode(node, start, cloneSystem(template, node+process*len(p.Nodes)), links.Host(node))
	}
	for i := range p.Nodes {
		w.sites = append(w.sites, w.launch(i, 0))
	}
	for range p.Flows {
		w.ended = append(w.ended, make(chan struct{}))
	}
	for i := range p.Targets {
		w.serve(w.sites[p.Targets[i].Node], i)
	}
	for i, f := range p.Flows {
		w.sites[f.From].sending.Go(func() { w.send(i) })
	}
	for i := range p.Nodes {
		go w.meetFate(i)
	}
	time.Sleep(program.Horizon)
	heap := liveHeap() - before
	w.await(lastMeasured-program.Horizon, w.haveArrived)
	w.await(40*time.Second, w.haveShutDown)
	w.tracef("targets and links speed up")
	close(w.released)
	links.Unthrottle()
	w.await(program.Patience, w.haveSettled)
	result := Result{Flows: w.outcomes(), Heap: heap}
	for i, f := range p.Flows {
		if s := w.sites[f.From]; isClosed(s.stopped) {
			result.Flows[i].Shutdown = s.stopping
		}
	}
	return result
}

func (w *world) startNode(node int, start Starter, system *actor.ActorSystem, host *network.Host) *site {
	s := Setup{Program: w.Program, System: system, Host: host, Serializer: Serializer{w.ledger}, Undelivered: w.undelivered}
	for rail := range w.Rails {
		s.Addresses = append(s.Addresses, address(node, rail))
	}
	return &site{Node: must(start(s)), root: system.Root, host: host, stopped: make(chan struct{})}
}

// cloneSystem returns a new system with one table of processes. The 1,024 tables of actor.NewActorSystem would take most of a run's time.
func cloneSystem(template *actor.ActorSystem, node int) *actor.ActorSystem {
	system := new(*template)
	system.ID = fmt.Sprint("node", node)
	system.ProcessRegistry = &actor.ProcessRegistryValue{ActorSystem: system, Address: template.Address(),
		LocalPIDs: &actor.SliceMap{LocalPIDs: template.ProcessRegistry.LocalPIDs.LocalPIDs[node : node+1]}}
	system.Root = actor.NewRootContext(system, actor.EmptyMessageHeader)
	system.Guardians = actor.NewGuardians(system)
	system.EventStream = eventstream.NewEventStream()
	system.DeadLetter = actor.NewDeadLetter(system)
	system.Extensions = extensions.NewExtensions()
	system.Extensions.Register(actor.NewMetrics(system, nil))
	return system
}

func (w *world) meetFate(node int) {
	n, s := &w.Nodes[node], w.sites[node]
	if n.Fate == program.Stays {
		return
	}
	if n.Polled {
		must(s.root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), "poll"))
		w.sites[0].root.RequestFuture(actor.NewPID(address(node, 0), "poll"), []byte("anything new?"), time.Minute)
	}
	if time.Sleep(n.At); !n.Fails() && n.Fate != program.Restarts {
		s.sending.Wait()
	}
	w.tracef("node %d %s", node, n.Fate)
	switch n.Fate {
	case program.ShutsDown:
		s.shutDown(n.Limit)
		return
	case program.Restarts:
		s.shutDown(n.Limit)
		s.host.Crash()
		time.Sleep(n.Down)
		next := w.launch(node, 1)
		for i, t := range w.Targets {
			if t.Node == node {
				w.serve(next, i)
			}
		}
		return
	case program.Pauses:
		s.host.Freeze(true)
		time.Sleep(program.Pause)
		s.host.Freeze(false)
		return
	case program.Freezes:
		s.host.Freeze(true)
	default:
		s.host.Crash()
	}
	_ = s.Shutdown(Expired()) // saves CPU time; its peers cannot notice
}

func (s *site) shutDown(limit time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	began := time.Now()
	_ = s.Shutdown(ctx) // what it has not sent counts as lost
	s.stopping = time.Since(began)
	close(s.stopped)
}

// await waits until a condition holds for every flow between nodes that work, or the limit has passed.
func (w *world) await(limit time.Duration, holds func(flow int) bool) {
	var open []int
	for i := range w.Flows {
		if !w.Peer(&w.Flows[i]).Dies() {
			open = append(open, i)
		}
	}
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if open = slices.DeleteFunc(open, holds); len(open) == 0 {
			return
		}
	}
}

func (w *world) haveArrived(flow int) bool {
	return w.Flows[flow].Flood || isClosed(w.ended[flow]) && !w.any(flow, func(r *record) bool { return r.arrived == 0 && r.cause == nil })
}

func (w *world) haveShutDown(flow int) bool {
	peer := max(w.Flows[flow].From, w.Targets[w.Flows[flow].To].Node)
	return w.Nodes[peer].Fate != program.ShutsDown || isClosed(w.sites[peer].stopped)
}

func (w *world) haveSettled(flow int) bool {
	return isClosed(w.ended[flow]) && !w.any(flow, func(r *record) bool { return r.done == 0 && r.cause == nil })
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
