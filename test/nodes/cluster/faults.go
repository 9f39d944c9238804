package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rail/railtest"
)

func (w *world) note(fault string, nodes ...int) {
	w.log("%s %v", fault, nodes)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.totals.faults[fault]++
	w.damaged = w.damaged || fault != "join" && fault != "leave"
}

// pick returns n of the nodes at random, or all if there are fewer.
func (w *world) pick(nodes []int, n int) []int {
	nodes = slices.Clone(nodes)
	w.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(n, len(nodes))]
}

// all returns the members' nodes, and the client's.
func (w *world) all() (nodes []int) {
	for i := range w.size + 1 {
		nodes = append(nodes, i)
	}
	return nodes
}

func except(nodes, others []int) []int {
	return slices.DeleteFunc(slices.Clone(nodes), func(i int) bool { return slices.Contains(others, i) })
}

func (w *world) start(i int) {
	w.note("join", i)
	w.Restart(i)
	if !w.measuring {
		w.load(w.members[i], w.rand.Uint64())
	}
}

func (w *world) bury(m *member) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m.dead = true
}

func (w *world) kill(i int) {
	w.note("kill", i)
	m := w.members[i]
	m.quit()
	w.bury(m)
	w.Kill(i)
	if w.registry != nil {
		time.AfterFunc(3*time.Second, func() { w.registry.remove(m.System.ID) })
	}
}

// killTogether ends the nodes at the same moment. Its result waits until they are gone, which takes a while.
func (w *world) killTogether(nodes []int) (wait func()) {
	var killing sync.WaitGroup
	for _, i := range nodes {
		killing.Go(func() { w.kill(i) })
	}
	return killing.Wait
}

// leave stops a member as the guide says. It returns how long that has taken, and the result of the node's Shutdown.
func (w *world) leave(i int) (time.Duration, error) {
	w.note("leave", i)
	m := w.members[i]
	m.quit()
	m.requests.Wait()
	began := time.Now()
	limit := 30 * time.Second // what the manual asks for
	if !m.joined {
		m.cluster.Shutdown(true)
		limit = shutdownLimit
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := m.Shutdown(ctx)
	took := time.Since(began)
	w.bury(m)
	_ = w.Stop(i) // it repeats that result
	allowed := troubledStopLimit
	if m.joined && err != nil { // messages for a peer that is cut off get all the time that is left
		allowed = limit + time.Second/2
	}
	if took > allowed {
		w.fail("stalled stop", "node %d has taken %v to stop, with the result %v", i, took, err)
	}
	return took, err
}

// leaveAmid causes something else while a member hands over its grains. Its Shutdown may report a loss, or take long, only after a fault
// or beside another's.
func (w *world) leaveAmid(i int) {
	var slow time.Duration
	if w.slow {
		slow = slowTime
		w.startCall(w.members[w.size], slowAwaiting)
		time.Sleep(w.between(0, time.Second))
	}
	var (
		leaving sync.WaitGroup
		took    time.Duration
		err     error
	)
	leaving.Go(func() { took, err = w.leave(i) })
	time.Sleep(w.between(time.Millisecond, stopTime))
	absent, other := w.nodes(false), w.pick(except(w.nodes(true), []int{i}), 1)
	switch choice := w.rand.IntN(6); {
	case choice < 2 && len(absent) > 0:
		w.start(absent[0])
	case choice == 2 && len(other) > 0:
		w.note("second-leave", other[0])
		_, _ = w.leave(other[0]) // nodes that shut down together may report a loss
	case choice == 3 && len(other) > 0:
		w.kill(other[0])
	case choice == 4 && w.registry == nil:
		w.partition(w.pick(w.all(), 1+w.rand.IntN(w.size)))
	}
	leaving.Wait()
	if !w.damaged {
		w.requireCleanStop(i, took, slow, err)
	}
}

// cut fails one switch, or some cables to it.
func (w *world) cut() {
	nodes := w.pick(w.all(), 1+w.rand.IntN(w.size+1))
	rail := w.rand.IntN(2)
	w.note(fmt.Sprint("cut-rail", rail), nodes...)
	for _, i := range nodes {
		w.Cut(i, rail)
	}
}

func (w *world) partition(nodes []int) {
	w.note("partition", nodes...)
	w.Partition(nodes...)
}

// mute silently drops what the nodes send to the others, but not the reverse.
func (w *world) mute(nodes []int) {
	w.note("one-way", nodes...)
	for _, from := range nodes {
		for _, to := range except(w.all(), nodes) {
			for rail := range 2 {
				w.wire(w.Address(from, rail), w.Address(to, rail)).BlackHole(railtest.Forth)
			}
		}
	}
}

// separate cuts one node off from some others, which all still reach the rest.
func (w *world) separate() {
	nodes := w.pick(w.all(), 2+w.rand.IntN(w.size-1))
	w.note("separate", nodes...)
	for _, other := range nodes[1:] {
		w.Separate(nodes[0], other)
	}
}

// saturate slows the links of a member, and fills them with messages to or from another.
func (w *world) saturate() {
	nodes := w.pick(w.nodes(true), 2)
	if len(nodes) < 2 {
		return
	}
	rate := 16_000 << w.rand.IntN(6)
	w.note("saturate", nodes...)
	w.Limit(nodes[w.rand.IntN(2)], rate, rate)
	from, to := w.members[nodes[0]], w.members[nodes[1]]
	sink := to.System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
	ctx, cancel := context.WithCancel(from.life)
	w.floods = append(w.floods, cancel)
	w.work.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			_ = from.Send(ctx, to.PID(sink.GetId()), make([]byte, rate/3)) // it only has to occupy the links
		}
	})
}

// changeMembers starts, stops, kills or restarts a member.
func (w *world) changeMembers() {
	choice := w.rand.IntN(5)
	if absent := w.nodes(false); len(absent) > 0 && choice < 2 || len(absent) == w.size {
		w.start(w.pick(absent, 1)[0])
		return
	}
	switch i := w.pick(w.nodes(true), 1)[0]; w.rand.IntN(3) {
	case 0:
		w.leaveAmid(i)
	case 1:
		w.kill(i)
	default:
		w.kill(i)
		w.start(i)
	}
}

func (w *world) heal() {
	w.log("heal")
	for _, cancel := range w.floods {
		cancel()
	}
	w.floods = nil
	for _, i := range w.all() {
		w.Limit(i, 0, 0)
	}
	w.Heal()
	w.separateSwitches()
}

// separateSwitches lets a rail reach only the same rail of other nodes. Rails without IP addresses keep their first pairing, so with a
// crossed one, a switch's failure would take both.
func (w *world) separateSwitches() {
	for _, a := range w.all() {
		for _, b := range except(w.all(), []int{a}) {
			w.wire(w.Address(a, 0), w.Address(b, 1)).Cut()
		}
	}
}
