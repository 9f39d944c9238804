package judge

import (
	"cmp"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// met returns when the first message between two nodes arrived, or never.
func (r *run) met(p pair) time.Duration {
	return min(cmp.Or(r.firstArrival[p], never), cmp.Or(r.firstArrival[pair{p.to, p.from}], never))
}

// search is what a node had done to reach a receiver when it offered a message.
type search struct {
	// from is when it would have begun if it had gone on without pauses. Time in which the node did not look proves nothing (principle 1).
	from time.Duration
	// afresh is set if a long pause has made the receiver count as new.
	afresh bool
}

// searchBefore returns the search that a message joins, given the longest pause that does not end one. A node looks while it has messages
// for the receiver, and in the span session, in which it may still have had the old one. It keeps looking once the receiver's absence
// has held up a sender (principle 1).
func (r *run) searchBefore(m *history.Message, session span, longestPause time.Duration) search {
	s, until := search{from: session.from}, session.to
	for _, earlier := range r.byPair[pairOf(m)] {
		if earlier.ID > m.ID {
			break
		}
		if pause := earlier.Offered - until; pause > longestPause {
			s = search{from: earlier.Offered, afresh: true}
		} else if pause > 0 {
			s.from += pause
		}
		until = max(until, r.settled(earlier))
		if plain(earlier) && r.sending(earlier).clip(span{session.from, never}).length() > prompt {
			until = max(until, earlier.Offered+lookFor)
		}
	}
	return s
}

// leastSearch returns the search that a message's node has certainly made. Without a session, it learns of an absence by sending.
func (r *run) leastSearch(m *history.Message) search {
	p, n := pairOf(m), r.h.Nodes[m.To]
	session := span{n.Leaving, n.Gone + stuckAfter}
	switch {
	case r.met(p) > n.Leaving:
		session = span{r.byPair[p][0].Offered, r.byPair[p][0].Offered}
	case r.shutsDown(m.To):
		session.to = n.Leaving
	}
	return r.searchBefore(m, session, stuckAfter-prompt)
}

// away returns the time for which a message's sender can know that the receiver has no process. It begins anew after a long pause, which
// is the accepted cost of a dead peer that the node has stopped looking for. The span is empty if the receiver stays.
func (r *run) away(m *history.Message) span {
	n := r.h.Nodes[m.To]
	if n.Gone == 0 {
		return span{never, never}
	}
	return span{max(n.Gone, r.leastSearch(m).from), cmp.Or(n.Back, never)}
}

// givenUp returns the time in which a message's receiver has been away for OutageLimit.
func (r *run) givenUp(m *history.Message) span {
	s := r.away(m)
	s.from += stuckAfter + r.roundTrips(pairOf(m))
	return s
}

// knownGone returns the time in which a message's receiver has said goodbye, has refused connections for Health.Ceiling, or has been
// given up.
func (r *run) knownGone(m *history.Message) span {
	p, n, s := pairOf(m), r.h.Nodes[m.To], r.away(m)
	switch {
	case n.Gone == 0:
	case r.Nodes[m.To].Fate == program.Freezes || overlaps(r.outages(p), span{n.Leaving, s.from + stuckAfter}):
		return r.givenUp(m)
	case r.shutsDown(m.To) && r.met(p) < n.Leaving && !r.leastSearch(m).afresh:
		s.from = n.Gone
	default:
		s.from += ceiling
	}
	s.from += r.roundTrips(p)
	return s
}

// checkDeparted checks that a peer that has gone holds up plain sends only until it is given up, and replies only until that is known.
func (r *run) checkDeparted() {
	type sender struct {
		pair
		name string
	}
	held := make(map[sender]time.Duration)
	for _, m := range r.all {
		if !r.ours(m.From) || !r.firstProcess(m) || !plain(m) || r.SendWait != 0 || r.sending(m).length() < instant {
			continue
		}
		futile := r.givenUp(m)
		if m.Op == program.Reply {
			futile = r.knownGone(m)
		}
		futile.from += prompt
		s, wait := sender{pairOf(m), m.Sender}, r.sending(m).clip(futile)
		held[s] += wait.length()
		if wait.length() > 0 && held[s] > prompt+r.lastAttempts(m, futile) {
			r.report(Clings, "the send of %v waited until %v for a node that had gone at %v", m, wait.to, r.h.Nodes[m.To].Gone)
		}
	}
}

// lastAttempts returns how long the senders to a silent host may have waited up to a message: "at most 250 ms, once for each backlog"
// (principle 1).
func (r *run) lastAttempts(m *history.Message, s span) time.Duration {
	if r.Nodes[m.To].Fate != program.Freezes {
		return 0
	}
	bytes := 0
	for _, other := range r.byPair[pairOf(m)] {
		if other.ID <= m.ID && other.Accepted() && r.settled(other) > s.from {
			bytes += other.Size + overhead
		}
	}
	return time.Duration(bytes/(r.Window()/2)) * 250 * time.Millisecond
}

// tooEarly reports whether a plain Send failed while its sender had to wait for the receiver or its next process: the receiver had been
// away for less than OutageLimit, and neither a goodbye nor a new process had ended the message's session (sentence 3).
func (r *run) tooEarly(m *history.Message) bool {
	n := r.h.Nodes[m.To]
	if m.Op != program.Post || m.Call != history.None || r.shutsDown(m.To) && m.Offered <= cmp.Or(n.Gone, never)+prompt {
		return false
	}
	since, outages := n.Leaving, r.outages(pairOf(m))
	for _, outage := range outages {
		if overlaps([]span{outage}, span{n.Leaving, n.Gone}) {
			if r.shutsDown(m.To) { // the goodbye may come late
				return false
			}
			since = min(since, outage.from)
		}
	}
	session := span{since, n.Gone + stuckAfter + patience}
	if n.Back > session.to && m.Offered > n.Back && !overlaps(outages, span{m.Offered, m.Failed}) {
		return !r.backlogWasFull(m, n.Back) // principle 1: "an attempt must have failed that began after the backlog filled"
	}
	return m.Failed < min(r.searchBefore(m, session, stuckAfter+patience).from+stuckAfter-patience, cmp.Or(n.Back, never))
}

// backlogWasFull reports whether a message would not have fitted into what its node kept for the receiver at that time.
func (r *run) backlogWasFull(m *history.Message, at time.Duration) bool {
	bytes := m.Size + overhead
	for _, other := range r.byPair[pairOf(m)] {
		if other.Accepted() && other.Returned < at && r.settled(other) > at {
			bytes += other.Size + overhead
		}
	}
	return bytes > r.Window()/2
}

// replyRefused reports whether a reply without room failed because its caller's node refused connections, as flow-control.md
// says under "Who waits without room".
func (r *run) replyRefused(m *history.Message) bool {
	return m.Op == program.Reply && !m.Accepted() && r.refuses(pairOf(m), m.Failed)
}
