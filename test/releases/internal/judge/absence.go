package judge

import (
	"cmp"
	"time"

	"railyard/test/releases/internal/history"
	"railyard/test/releases/internal/program"
)

// met returns when the first message between two nodes arrived, or never.
func (r *run) met(p pair) time.Duration {
	return min(cmp.Or(r.firstArrival[p], never), cmp.Or(r.firstArrival[pair{p.to, p.from}], never))
}

// away returns the time for which a sender can know that the receiver has no process. Without a session, it learns that by sending.
// The span is empty if the receiver stays.
func (r *run) away(p pair) span {
	n := r.h.Nodes[p.to]
	s := span{cmp.Or(n.Gone, never), cmp.Or(n.Back, never)}
	if r.met(p) > n.Leaving {
		s.from = max(s.from, r.byPair[p][0].Offered)
	}
	return s
}

// givenUp returns the time in which the receiver has been away for OutageLimit.
func (r *run) givenUp(p pair) span {
	s := r.away(p)
	s.from += stuckAfter + r.roundTrips(p)
	return s
}

// knownGone returns the time in which the receiver has said goodbye, has refused connections for Health.Ceiling, or has been given up.
func (r *run) knownGone(p pair) span {
	s := r.away(p)
	if r.Nodes[p.to].Fate == program.Freezes || overlaps(r.outages(p), span{r.h.Nodes[p.to].Leaving, s.from + stuckAfter}) {
		return r.givenUp(p)
	}
	if !r.shutsDown(p.to) {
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
		if !r.ours(m.From) || !r.firstProcess(m) || !plain(m) || r.SendWait != 0 {
			continue
		}
		futile := r.givenUp(pairOf(m))
		if m.Op == program.Reply {
			futile = r.knownGone(pairOf(m))
		}
		futile.from += prompt
		s, wait := sender{pairOf(m), m.Sender}, r.sending(m).clip(futile)
		held[s] += wait.length()
		if wait.length() > 0 && held[s] > prompt {
			r.report(Clings, "the send of %v waited until %v for a node that had gone at %v", m, wait.to, r.h.Nodes[m.To].Gone)
		}
	}
}

// tooEarly reports whether a plain Send failed while its sender had to wait for the receiver or its next process: the receiver had been
// away for less than OutageLimit, and neither a goodbye nor a new process had ended the message's session.
func (r *run) tooEarly(m *history.Message) bool {
	n := r.h.Nodes[m.To]
	if m.Op != program.Post || m.Call != history.None || r.shutsDown(m.To) && m.Offered <= cmp.Or(n.Gone, never)+prompt {
		return false
	}
	since := n.Leaving
	for _, outage := range r.outages(pairOf(m)) {
		if overlaps([]span{outage}, span{n.Leaving, n.Gone}) {
			if r.shutsDown(m.To) { // the goodbye may come late
				return false
			}
			since = min(since, outage.from)
		}
	}
	return m.Failed < min(since+stuckAfter-patience, cmp.Or(n.Back, never))
}

// replyRefused reports whether a reply without room failed because its caller's node refused connections.
func (r *run) replyRefused(m *history.Message) bool {
	return m.Op == program.Reply && !m.Accepted() && r.refuses(pairOf(m), m.Failed)
}
