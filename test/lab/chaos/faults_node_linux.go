package main

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/internal/support/load"
	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// node is the state of a node's process under faults.
type node struct {
	faultsConfig
	host
	eventCounter sync.WaitGroup
	unsubscribe  context.CancelFunc

	mu        sync.Mutex
	workloads map[string]*workload // by peer
	arenas    map[string][]byte    // by peer; later workloads reuse them
	counters  measurement
}

// startFaultsNode runs in the node's process.
func startFaultsNode(s *nodeproc.Server, config faultsConfig) (string, error) {
	n, err := newNode(config)
	if err != nil {
		return "", err
	}
	prepareCommand.Handle(s, func(r request) (report, error) { return report{}, n.prepare(r) })
	beginCommand.Handle(s, n.onWorkload(func(w *workload, r request) error { return n.start(w, r.Address) }))
	haltCommand.Handle(s, n.onWorkload(func(w *workload, _ request) error {
		w.halt()
		return nil
	}))
	reportCommand.Handle(s, n.onWorkload(func(*workload, request) error { return nil }))
	verifyCommand.Handle(s, n.onWorkload(func(w *workload, _ request) error { return w.side.Finish() }))
	closeCommand.Handle(s, func(r request) (report, error) { return report{}, n.closeWorkload(r.Peer) })
	peerKilledCommand.Handle(s, n.peerKilled)
	connectCommand.Handle(s, n.connect)
	measureCommand.Handle(s, n.measure)
	s.OnStop = n.close
	return n.node.Address(), nil
}

func newNode(s faultsConfig) (*node, error) {
	n := &node{faultsConfig: s, workloads: map[string]*workload{}, arenas: map[string][]byte{}}
	config := actors.Config{Name: s.Name, Secret: s.Secret, CancelWait: patience, SendWait: patience}
	for _, r := range s.Rails {
		b, err := binding(r)
		if err != nil {
			return nil, err
		}
		config.Rails = append(config.Rails, b)
	}
	var err error
	n.host, err = startHost(actor.NewActorSystem(nodeproc.Quiet()), config)
	if err != nil {
		return nil, err
	}
	var ctx context.Context
	ctx, n.unsubscribe = context.WithCancel(context.Background())
	events := n.node.Events().Subscribe(ctx)
	n.eventCounter.Go(func() { n.countEvents(events) })
	n.system.EventStream.Subscribe(n.undelivered)
	return n, nil
}

// countEvents records the failures of rails and endpoints.
func (n *node) countEvents(events <-chan rail.Event) {
	for e := range events {
		n.mu.Lock()
		n.counters.MissedEvents += e.Missed
		if e.Kind == rail.RailDown {
			n.counters.RailFailures++
		}
		for _, w := range n.workloads {
			if w.address != e.Peer || w.endpoint == nil || e.Kind != rail.RailDown && e.Kind != rail.EndpointDown {
				continue
			}
			w.recordFailure(e)
			if e.Kind == rail.EndpointDown {
				w.ended++
			}
		}
		n.mu.Unlock()
	}
}

// undelivered passes each undelivered message to its workload, and counts the messages that arrived for no workload.
func (n *node) undelivered(event any) {
	if dead, ok := event.(*actor.DeadLetterEvent); ok {
		if _, numbered := dead.Message.(*load.Numbered); numbered && dead.PID.GetAddress() == n.system.Address() {
			n.mu.Lock()
			n.counters.Strays++
			n.mu.Unlock()
		}
		return
	}
	u, ok := event.(*actors.MessageUndelivered)
	if !ok {
		return
	}
	m, ok := u.Message.(*load.Numbered)
	if !ok {
		return
	}
	n.mu.Lock()
	var side *load.Side
	for _, w := range n.workloads {
		if strings.HasPrefix(u.Target.GetId(), w.theirs+"-") {
			side = w.side
		}
	}
	n.mu.Unlock()
	if side != nil {
		side.Undelivered(m, u.Cause)
	}
}

func (n *node) workload(peer string) (*workload, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if w := n.workloads[peer]; w != nil {
		return w, nil
	}
	return nil, fmt.Errorf("node %s has no workload with %s", n.Name, peer)
}

// onWorkload returns a handler that applies run to the requested workload, and then reports on it.
func (n *node) onWorkload(run func(*workload, request) error) func(request) (report, error) {
	return func(r request) (report, error) {
		w, err := n.workload(r.Peer)
		if err == nil {
			err = run(w, r)
		}
		if err != nil {
			return report{}, err
		}
		result := report{Report: w.side.Report(0, 0), Terminated: int(w.terminated.Load())}
		n.mu.Lock()
		defer n.mu.Unlock()
		result.Ended, result.Noticed = w.ended, w.noticed(r.KilledAt)
		return result, nil
	}
}

func (n *node) peerKilled(r request) (report, error) {
	var parting load.Parting
	result, err := n.onWorkload(func(w *workload, r request) error {
		err := w.awaitPeerDeath()
		parting = w.side.Part(r.Arrived)
		return err
	})(r)
	result.Parting = parting
	return result, errors.Join(err, n.closeWorkload(r.Peer))
}

func (n *node) closeWorkload(peer string) error {
	w, err := n.workload(peer)
	if err != nil {
		return err
	}
	n.mu.Lock()
	delete(n.workloads, peer)
	n.mu.Unlock()
	return w.close()
}

func (n *node) connect(address string) (nodeproc.None, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err := n.node.Connect(ctx, address)
	return nodeproc.None{}, err
}

func (n *node) measure(nodeproc.None) (measurement, error) {
	debug.FreeOSMemory()
	u, err := measureUsage()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counters.Usage = u
	return n.counters, err
}

func (n *node) close() error {
	n.mu.Lock()
	workloads := n.workloads
	n.workloads = nil
	n.mu.Unlock()
	for _, w := range workloads {
		w.halt()
		_ = w.close()
	}
	err := n.shutdown(10 * time.Second)
	n.unsubscribe()
	n.eventCounter.Wait()
	return err
}
