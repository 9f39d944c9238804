package judge

import (
	"cmp"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// This file checks that the time between the wire and the mailbox loses, delays and reorders nothing (principle 5).

func (r *run) checkDocuments() {
	for _, m := range r.all {
		switch {
		case m.Op == program.Put && m.Parent != history.None:
			r.checkNotification(m)
		case m.Op == program.Post:
			r.checkWorkerGets(m)
			r.checkPacing(m)
		}
	}
}

// landed returns a time by which all bytes of a message are at its receiver's host, or never if credit or an outage may hold it up. It
// allows for one rail to carry all that is open in that direction, which is twice the time of one queue on two.
func (r *run) landed(m *history.Message) time.Duration {
	p, bytes := pairOf(m), 0
	for _, other := range r.byPair[p] {
		if other.Offered <= m.Offered+instant && r.settled(other) >= m.Offered {
			bytes += other.Size + overhead
		}
	}
	transit := span{m.Offered, m.Offered + r.roundTrips(p) + r.transfer(p, bytes)}
	if bytes > r.Window()/2 || overlaps(r.outages(p), transit) || overlaps(r.crowded(m), transit) {
		return never
	}
	return transit.to
}

// checkWorkerGets checks that a spawned actor processes a message that had reached its host before Shutdown, unless the sender is told.
// A later one has the accepted cost of a one-way message that reaches a spawned actor after Shutdown has poisoned it.
func (r *run) checkWorkerGets(m *history.Message) {
	if !r.spawned(m) || !r.shutsDown(m.To) || m.Done != 0 || m.Failed != 0 {
		return
	}
	if leaving := r.h.Nodes[m.To].Leaving; r.landed(m) < leaving && cmp.Or(r.h.Nodes[m.From].Gone, never) > r.h.Nodes[m.To].Gone {
		r.report(Vanishes, "%v was at its host when Shutdown began at %v, and was neither processed nor reported", m, leaving)
	}
}

// checkPacing checks that a send which has credit does not wait once the earlier messages have left the network (sentence 2).
func (r *run) checkPacing(m *history.Message) {
	p, wait := pairOf(m), r.sending(m)
	if wait.length() <= r.roundTrips(p) || r.met(p) > m.Offered || overlaps(r.interruptions(p), wait) {
		return
	}
	open := 0
	for _, other := range r.byPair[p] {
		if other.Offered > wait.to || r.released(other) < m.Offered {
			continue
		}
		open += other.Size + overhead
		if open > r.Window()/2 || other.Size > small && r.landed(other) > m.Offered {
			return
		}
	}
	r.report(Stalls, "the send of %v took %v, although it had credit and the network was idle", m, wait.length())
}

// checkNotification checks that a put's notification does not pass the manifest that its writer had sent to the same actor.
func (r *run) checkNotification(put *history.Message) {
	if manifest := r.all[put.Parent]; put.Read != 0 && manifest.Failed == 0 && cmp.Or(manifest.Started, never) > put.Read {
		r.report(Overtakes, "%v was notified at %v, before %v", put, put.Read, manifest)
	}
}

// replyDecoding returns how long a node takes to decode the replies to one burst of each of its flows.
func (r *run) replyDecoding(node int) (total time.Duration) {
	for _, f := range r.Flows {
		if f.From == node && f.DecodeRate != 0 {
			total += program.Transfer(f.Burst*f.Reply, f.DecodeRate)
		}
	}
	return total
}
