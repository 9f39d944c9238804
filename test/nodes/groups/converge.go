package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"time"

	"railyard/group"
)

const (
	// A group must have converged this long after the last cause has gone: soon, or eventually if a member has been Failed, since that is
	// tried again with a long backoff.
	soon, eventually = 30 * time.Second, 5 * time.Minute
	// inline is the size up to which a version takes no room in a store.
	inline = 16 << 10
)

// converge removes every cause, and checks that the group reaches its desired state by itself. Dead nodes return only after the others
// have been checked.
func (w *world) converge() {
	w.calls.Wait()
	if w.badVersion || w.dependencyAway.Load() {
		time.Sleep(time.Duration(w.rand.IntN(10)) * time.Second) // the policy may give up meanwhile
	}
	w.log.printf("healing")
	w.Heal()
	for i := range w.nodes {
		w.Limit(i, w.rate, w.rate)
	}
	w.removeCauses()
	if w.badVersion {
		w.publish(0) //nolint:errcheck // members that are not live get it when they start
	}
	if time.Sleep(outageLimit); w.rand.IntN(3) == 0 {
		w.log.printf("isolating a member")
		isolate(w.Cluster, 1+w.rand.IntN(w.nodes-1), w.nodes-1, 0)
	}
	time.Sleep(outageLimit) // sessions that one end has given up end at the other
	if live := w.awaitDesiredState("the members on running nodes"); live > 0 {
		err := w.publish(live)
		w.check(err == nil, "a broadcast to the members on running nodes failed: %v", err)
	}
	for i := range w.nodes {
		if w.dead[i] {
			w.restart(i)
		}
	}
	w.awaitDesiredState("all members")
	coverage.add("recovered")
}

func (w *world) publish(quorum int) error {
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	w.lastID++
	return w.broadcast(ctx, w.g, content{id: w.lastID, size: 300_001}, quorum)
}

// awaitDesiredState returns the number of members on running nodes.
func (w *world) awaitDesiredState(who string) (live int) {
	for node := range w.nodes {
		if node == 0 { // rank 0 may be anywhere
			node = int(nodeNumberOf(w.g.Members()[0].Address))
		}
		if !w.dead[node] {
			live++
		}
	}
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		problem := w.difference(live)
		if problem == "" {
			return live
		}
		if waited := time.Since(began); waited > eventually || waited > soon && !w.failed.Load() {
			w.fail(fmt.Sprintf("%s have not converged after %v: %s", who, waited.Round(time.Second), problem))
			return live
		}
	}
}

// difference describes how the group differs from its desired state: so many live members, each with the current version, and no other
// actors or copies. It returns "" if it does not.
func (w *world) difference(live int) string {
	current, found, problem := w.published.Load(), 0, ""
	for _, m := range w.g.Members() {
		switch {
		case m.State == group.Live && m.Version != current:
			return fmt.Sprintf("rank %d has version %d of %d", m.Rank, m.Version, current)
		case m.State == group.Live:
			found++
		case m.State != group.Removed && !w.dead[int(nodeNumberOf(m.Address))]:
			problem = fmt.Sprintf("rank %d at %s is %s: %v", m.Rank, m.Address, m.State, m.Err)
		}
	}
	if running := w.members.live(); problem != "" || found != live || running != live {
		return fmt.Sprintf("%d of %d are live, and %d running; %s", found, live, running, problem)
	}
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	w.lastID++
	results, _ := w.askMany(ctx, w.lastID, 0) // ranks on dead nodes fail
	answered, size := 0, 0
	for _, r := range results {
		if r.Err == nil && uint64(binary.BigEndian.Uint32(r.Reply[1:])) == current {
			answered, size = answered+1, int(binary.BigEndian.Uint32(r.Reply[5:]))
		}
	}
	if answered != live {
		return fmt.Sprintf("%d of %d members answer with version %d", answered, live, current)
	}
	return w.surplus(size)
}

// surplus describes what a node holds beyond one copy of the current version, or returns "".
func (w *world) surplus(size int) string {
	for node := range w.nodes {
		if w.dead[node] {
			continue
		}
		pool, err := w.stores[node].Pool(w.Node(node).Node)
		w.check(err == nil, "the pool of node %d: %v", node, err)
		stats, copies := pool.Stats(), 1
		if size <= inline {
			copies = 0
		}
		if stats.Buffers > copies || stats.Used > size+2*os.Getpagesize() {
			return fmt.Sprintf("the store of node %d has %+v for a version of %d bytes", node, stats, size)
		}
		if node > 0 {
			continue
		}
		if regions := w.Node(0).Snapshot().Regions.Live; regions > stats.Buffers+copies { // each buffer is one
			return fmt.Sprintf("the owner's node has %d regions for a version of %d bytes", regions, size)
		}
	}
	return ""
}
