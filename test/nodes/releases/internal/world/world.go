// Package world runs a program on real nodes in virtual time, and records its history.
package world

import (
	"log/slog"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/network"
	"railyard/test/nodes/releases/internal/program"
)

const (
	// settleWithin is how long a run may go on after the horizon.
	settleWithin = 5 * time.Minute
	// sampleEvery is the interval between two measurements of the heap.
	sampleEvery = 25 * time.Second
)

type world struct {
	*program.Program
	*ledger
	subject, partner Starter
	net              *network.Network
	template         *actor.ActorSystem

	first    []*process // of each node
	latest   []atomic.Pointer[process]
	launched atomic.Int32
	fates    []history.Node
	workers  []worker // by target
	// regions has the memory that the puts of each flow write.
	regions map[int][]byte
	// running counts the flows, fates and outages that have not ended.
	running atomic.Int32
	// released is closed at the horizon.
	released chan struct{}
}

// run must be called in a synctest bubble, whose goroutines it leaves running.
func run(p *program.Program, subject, partner Starter, trace bool) *history.History {
	w := &world{Program: p, ledger: newLedger(p, trace), subject: subject, partner: partner,
		fates: make([]history.Node, len(p.Nodes)), latest: make([]atomic.Pointer[process], len(p.Nodes)), released: make(chan struct{})}
	w.net = network.New(func(a, b int) network.Link {
		return network.Link{Delay: p.Link(a, b).Delay, Rate: p.Link(a, b).Rate}
	}, w.payloads)
	logs := slog.DiscardHandler
	if trace {
		logs = slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	}
	w.template = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(logs) }))
	w.allocateRegions()
	before := liveHeap()
	w.begin()
	h := new(history.History)
	for sampleAt := sampleEvery / 2; w.now() < p.Horizon+settleWithin; {
		time.Sleep(time.Second)
		settled := w.running.Load() == 0 && w.quiet(w.moot)
		due, atPeak := w.now() >= sampleAt, w.now()-time.Second < p.HeapPeak && p.HeapPeak <= w.now()
		if settled || due || atPeak {
			sample := history.HeapSample{Bytes: liveHeap() - before}
			w.stamp(&sample.At)
			w.tracef("the heap has grown by %s", program.Size(sample.Bytes))
			h.Heap = append(h.Heap, sample)
		}
		if due {
			sampleAt += sampleEvery
		}
		if settled {
			break
		}
	}
	w.stamp(&h.End)
	w.mu.Lock()
	defer w.mu.Unlock()
	h.Messages, h.Nodes = slices.Clone(w.messages), slices.Clone(w.fates)
	return h
}

func (w *world) allocateRegions() {
	w.regions = make(map[int][]byte)
	for i, f := range w.Flows {
		if f.Op == program.Put || f.Op.Flushes() {
			w.regions[i] = make([]byte, f.Size)
		}
	}
}

func (w *world) begin() {
	w.workers = make([]worker, len(w.Targets))
	for i := range w.workers {
		w.workers[i].running = make(chan struct{})
	}
	for node := range w.Nodes {
		w.launch(node, primary)
	}
	if w.Cell != nil {
		w.relive(w.Cell.Past)
	}
	for node, n := range w.Nodes {
		p := w.latest[node].Load()
		w.first = append(w.first, p)
		if n.Watches {
			p.root.Spawn(actor.PropsFromFunc(p.watchFirstTarget))
		}
	}
	for i, f := range w.Flows {
		p := w.first[f.From]
		p.sending.Add(1)
		w.spawn(func() {
			defer p.sending.Done()
			p.send(i)
		})
	}
	for node, n := range w.Nodes {
		if n.Fate != program.Stays {
			w.spawn(w.first[node].meetFate)
		}
	}
	for _, o := range w.Outages {
		w.spawn(func() { w.cut(o) })
	}
	time.AfterFunc(w.Horizon, func() {
		w.tracef("actors and links speed up")
		close(w.released)
		w.net.Unthrottle()
	})
}

func (w *world) spawn(f func()) {
	w.running.Add(1)
	go func() {
		defer w.running.Add(-1)
		f()
	}()
}

func (w *world) cut(o program.Outage) {
	var nics []network.NIC
	for _, node := range o.Nodes {
		for rail := range w.Rails {
			if o.Rail == program.AllRails || o.Rail == rail {
				nics = append(nics, network.NIC{Host: node, Index: rail})
			}
		}
	}
	time.Sleep(o.From)
	w.tracef("outage begins: %+v", o)
	heal := w.net.Cut(nics, o.Rejects)
	time.Sleep(o.For)
	w.tracef("outage ends")
	heal()
}

// moot reports whether a message can have no further event, because the process that has it has ended. Called with the ledger's lock held.
func (w *world) moot(m *history.Message) bool {
	holder := w.fates[m.From]
	if m.Arrived != 0 || m.Op == program.Stream && w.now() <= w.Horizon+time.Second { // it may wait for its reader
		holder = w.fates[m.To]
	}
	return holder.Gone != 0 && (holder.Back == 0 || m.Offered < holder.Back)
}

func liveHeap() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
