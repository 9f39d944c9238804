package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/internal/support/clock"
	"railyard/internal/support/load"
	"railyard/rail"
	"railyard/rma"
)

// workload is one node's side of the load between two nodes. It ends with the round, or when one of them is killed.
type workload struct {
	node         *node
	ours, theirs string // names of the two sides
	side         *load.Side
	ledger       *os.File
	regions      []*rma.Region // guarded by node.mu
	arena        []byte
	watcher      *actor.PID
	terminated   atomic.Int32
	running      atomic.Bool

	// Guarded by node.mu.
	address  string
	endpoint *endpoint.Endpoint
	ended    int
	failures []rail.Event // the latest RailDown and EndpointDown events
}

// maxRecorded bounds the events that a workload keeps.
const maxRecorded = 32

// recordFailure keeps an event. The caller holds node.mu.
func (w *workload) recordFailure(e rail.Event) {
	if len(w.failures) == maxRecorded {
		w.failures = w.failures[1:]
	}
	w.failures = append(w.failures, e)
}

// noticed describes the first rail failure after the peer's death, and the endpoint's end. The caller holds node.mu.
func (w *workload) noticed(since time.Time) string {
	var first, last string
	for _, e := range w.failures {
		at := fmt.Sprintf("after %d ms: %v", e.At.Sub(since).Milliseconds(), e.Cause)
		switch {
		case e.At.Before(since):
		case e.Kind == rail.EndpointDown:
			last = "; the endpoint ended " + at
		case first == "":
			first = at
		}
	}
	return first + last
}

// Alloc reuses the memory of earlier workloads with the same peer, which would otherwise look like a leak.
func (w *workload) Alloc(size int) ([]byte, error) {
	if len(w.arena) == size {
		return w.arena, nil
	}
	var err error
	w.arena, err = w.node.node.Alloc(size)
	return w.arena, err
}

// Register records the region, so that close can revoke it.
func (w *workload) Register(buf []byte, rights rma.Rights) (*rma.Region, error) {
	r, err := w.node.node.Register(buf, rights)
	if err == nil {
		w.node.mu.Lock()
		w.regions = append(w.regions, r)
		w.node.mu.Unlock()
	}
	return r, err
}

func (n *node) prepare(r request) error {
	name := func(from, to string) string { return fmt.Sprintf("%s-%s-%d", from, to, r.Number) }
	w := &workload{node: n, ours: name(n.Name, r.Peer), theirs: name(r.Peer, n.Name)}
	var err error
	if w.ledger, err = os.OpenFile(r.Ledger, os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return fmt.Errorf("no ledger for workload %d with %s: %w", r.Number, r.Peer, err)
	}
	n.mu.Lock()
	w.arena = n.arenas[r.Peer]
	_, busy := n.workloads[r.Peer]
	n.mu.Unlock()
	if busy {
		return fmt.Errorf("the last workload with %s is not over", r.Peer)
	}
	w.side, err = load.NewSide(n.system, w, load.Config{
		Name: w.ours, OtherName: w.theirs, Pairs: actorPairs, Putters: putters, Slots: slots, SlotSize: slotSize, MaxPut: maxPut,
		MessageRate: messageRate, PutRate: n.PutRate, CancelShare: 0.03, RevokeShare: 0.01, CancelWait: patience, Watch: watch,
		Seed: n.Seed + uint64(r.Number), Now: clock.Now, Mortal: true, Arrived: w.arrived,
	})
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.workloads[r.Peer], n.arenas[r.Peer] = w, w.arena
	n.mu.Unlock()
	return nil
}

// arrived records the last message that a pair of actors has received. The page cache outlives this process.
func (w *workload) arrived(pair int, sequence uint64) {
	var word [8]byte
	binary.LittleEndian.PutUint64(word[:], sequence)
	_, _ = w.ledger.WriteAt(word[:], int64(8*pair)) // a failed write shows up as a lost message
}

// readLedger returns the last message that each pair of actors received. A missing file means that none arrived.
func readLedger(name string) ([]uint64, error) {
	bytes, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("a ledger cannot be read: %w", err)
	}
	var words []uint64
	for ; len(bytes) >= 8; bytes = bytes[8:] {
		words = append(words, binary.LittleEndian.Uint64(bytes))
	}
	return words, nil
}

// start connects, watches one of the peer's actors, and starts the load.
func (n *node) start(w *workload, address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	e, err := n.node.Connect(ctx, address)
	if err != nil {
		return fmt.Errorf("the nodes do not connect: %w", err)
	}
	n.mu.Lock()
	w.address, w.endpoint = e.Address(), e
	n.mu.Unlock()
	watched := actor.NewPID(e.Address(), w.theirs+"-sink-0")
	w.watcher = n.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			ctx.Watch(watched)
		case *actor.Terminated:
			w.terminated.Add(1)
		}
	}))
	w.running.Store(true)
	return w.side.Start(e, e.Address())
}

func (w *workload) halt() {
	if w.running.Swap(false) {
		w.side.Stop()
	}
}

// awaitPeerDeath waits until the endpoint, the open operations and the watch have ended, and verifies the memory.
func (w *workload) awaitPeerDeath() error {
	if w.endpoint != nil {
		select {
		case <-w.endpoint.Done():
		case <-time.After(patience):
			return fmt.Errorf("the endpoint outlives its peer by %v", patience)
		}
	}
	w.halt()
	if err := w.side.Orphaned(); err != nil {
		return err
	}
	for limit := time.Now().Add(5 * time.Second); w.endpoint != nil && w.terminated.Load() == 0 && time.Now().Before(limit); {
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(watch) // time for a late write or a second Terminated to show up
	return w.side.Finish()
}

// close ends the workload's actors and regions.
func (w *workload) close() error {
	if w.watcher != nil {
		_ = w.node.system.Root.StopFuture(w.watcher).Wait()
	}
	w.side.Close()
	w.node.mu.Lock()
	regions := w.regions
	w.node.mu.Unlock()
	var all []error
	for _, r := range regions {
		if err := r.Revoke(); err != nil && !errors.Is(err, rma.ErrRevoked) {
			all = append(all, err)
		}
	}
	return errors.Join(append(all, w.ledger.Close())...)
}
