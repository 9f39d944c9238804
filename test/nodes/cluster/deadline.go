package main

import (
	"context"
	"time"
)

// joinedMember is from membership.Join, and so hands over its grains within the deadline of its node's Shutdown.
const joinedMember = 1

// deadline stops a member that has a stuck grain, or one with a backlog. It must say goodbye in time, and no other grain's call may fail.
// The stuck grain must not start again while the process lasts, and the other must get its clean-up.
func (w *world) deadline() {
	for _, i := range w.nodes(false) {
		w.start(i)
	}
	w.awaitAgreement(2*timeout, w.nodes(true), w.size)
	m, stuck := w.members[joinedMember], w.rand.IntN(2) == 0
	life, quit := context.WithCancel(context.Background())
	defer quit()
	p := w.startProgram(life, &shape{"blocking", 0, blocking, func(*program) {}}, w.members[w.size])
	for p.get().GetAddress() != m.Address() {
		p = w.startProgram(life, p.shape, p.from)
	}
	limit := w.between(5*time.Second, 26*time.Second)
	if stuck {
		p.from.System.Root.Send(p.get(), work(time.Hour))
	} else {
		limit = w.between(2*time.Second, 6*time.Second)
		for range limit * 3 / 2 / (50 * ms) {
			p.from.System.Root.Send(p.get(), work(50*ms))
		}
	}
	p.loop(500*ms, func() { _ = p.asks(time.Second, read)() }) // they would start it again
	if limit >= 5*time.Second {                                // with less, a chain of counters can be cut off
		w.setPlanned(time.Now())
	}
	time.Sleep(100 * ms)
	_ = w.stopWithin(m, limit) // the grain that is stuck or cut off is an error
	if stuck {
		time.Sleep(w.between(0, timeout))
	}
	w.bury(m)
	w.Kill(m.Index)
	p.locked(func() {
		if stuck {
			p.running = nil
		} else if p.done == 0 {
			p.failLocked("clean-up", "%v has not got Stopping within %v", p, limit)
		}
	})
	if err := p.asks(2*timeout+time.Second, read)(); err != nil {
		w.fail("progress", "%v does not return: %v", p, err)
	}
	quit()
	p.callers.Wait()
	time.Sleep(slowCall)
	w.setPlanned(time.Time{})
}

func (w *world) stopWithin(m *member, limit time.Duration) error {
	w.note("leave", m.Index)
	m.quit()
	m.requests.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	began := time.Now()
	left := w.members[0].Snapshot().Cluster.Left
	err := m.Shutdown(ctx)
	w.log("its Shutdown within %v returns: %v", limit, err)
	if took := time.Since(began); took > limit+time.Second/2 {
		w.fail("stalled stop", "node %d has taken %v to stop", m.Index, took)
	}
	time.Sleep(10 * ms)
	if w.members[0].Snapshot().Cluster.Left == left {
		w.fail("goodbye", "node %d has said none", m.Index)
	}
	return err
}
