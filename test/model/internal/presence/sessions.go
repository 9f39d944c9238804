package presence

import (
	"errors"
	"fmt"
	"time"

	"railyard/endpoint/flow/presence"
)

const (
	silentSince = 10 * time.Second
	progressAt  = 11 * time.Second
	never       = presence.Never
	atOnce      = presence.AtOnce
	exited      = silentSince + refusal
	answerDue   = progressAt + 500*time.Millisecond
	stalled     = progressAt + outage
)

// sessionRows are the manual's tables for a peer that has a session. The deadlines are in the order of presence.Kind: a sender, a reply,
// a call, FailFast, Shutdown, the last call, transfers, and a watch.
var sessionRows = []struct {
	peer      string
	events    presence.Event
	silent    bool
	checks    []time.Duration // when refusals were checked for; a negative time is a check that was not refused
	state     presence.State
	deadlines [8]time.Duration
}{
	{"responds", 0, false, nil, presence.Up,
		[8]time.Duration{never, never, never, never, never, answerDue, stalled, never}},
	{"is silent", 0, true, nil, presence.Silent,
		[8]time.Duration{never, never, never, never, never, atOnce, atOnce, never}},
	{"refuses connections", 0, true, []time.Duration{silentSince}, presence.Refusing,
		[8]time.Duration{never, exited, never, atOnce, exited, atOnce, atOnce, never}},
	{"declines connections", 0, true, []time.Duration{silentSince}, presence.Declining,
		[8]time.Duration{never, never, never, atOnce, never, atOnce, atOnce, never}},
	{"refused them in an earlier silence", 0, true, []time.Duration{silentSince - 1}, presence.Silent,
		[8]time.Duration{never, never, never, never, never, atOnce, atOnce, never}},
	{"has stopped refusing them", 0, true, []time.Duration{silentSince, -progressAt}, presence.Silent,
		[8]time.Duration{never, never, never, never, never, atOnce, atOnce, never}},
	{"responds after refusing them", 0, false, []time.Duration{silentSince}, presence.Up,
		[8]time.Duration{never, never, never, never, never, answerDue, stalled, never}},
	{"has announced its shutdown", presence.Announced, false, nil, presence.Leaving,
		[8]time.Duration{never, never, never, atOnce, never, answerDue, stalled, never}},
	{"was shutting down at the handshake", presence.Marked, false, nil, presence.Leaving,
		[8]time.Duration{never, never, never, atOnce, never, answerDue, stalled, never}},
	{"has made its last call", presence.Closing, false, nil, presence.Leaving,
		[8]time.Duration{never, never, never, atOnce, never, answerDue, stalled, never}},
	{"has a blocked drain", presence.Announced | presence.Blocked, false, nil, presence.Leaving,
		[8]time.Duration{never, never, atOnce, atOnce, never, answerDue, stalled, never}},
	{"has refused one rail, and responds on another", presence.TurnedAway, false, nil, presence.Leaving,
		[8]time.Duration{never, never, never, atOnce, never, answerDue, stalled, never}},
	{"has refused a rail, and is silent", presence.TurnedAway, true, nil, presence.Left,
		[8]time.Duration{never, never, never, atOnce, never, answerDue, stalled, atOnce}},
	{"has said goodbye", presence.Goodbye, false, nil, presence.Left,
		[8]time.Duration{never, never, never, never, never, answerDue, stalled, atOnce}},
}

// checkOutcome returns the outcome of one of a row's checks.
func checkOutcome(at time.Duration, state presence.State) presence.Outcome {
	switch {
	case at < 0:
		return presence.Unanswered
	case state == presence.Declining:
		return presence.Declined
	}
	return presence.Refused
}

func checkSessions() error {
	impatient := limits
	impatient.EndOnRefusal = true
	for _, row := range sessionRows {
		var s presence.Session
		if row.events != 0 && (!s.Note(row.events) || s.Note(row.events)) {
			return fmt.Errorf("a peer that %s: only the first report of an event is new", row.peer)
		}
		for _, at := range row.checks {
			s.Checked(at.Abs(), checkOutcome(at, row.state))
		}
		p := s.Peer(presence.Rails{Silent: row.silent, SilentSince: silentSince})
		if p.State != row.state {
			return fmt.Errorf("a peer that %s has state %d, not %d", row.peer, p.State, row.state)
		}
		for kind, want := range row.deadlines {
			w := presence.Wait{Kind: presence.Kind(kind), Since: progressAt}
			if got := limits.Deadline(p, w); got != want {
				return fmt.Errorf("for a peer that %s, %s ends at %s, not %s", row.peer, kindNames[w.Kind], got, want)
			}
		}
		ends := impatient.Deadline(p, presence.Wait{Kind: presence.Watch}) == atOnce
		if ends != (row.state == presence.Refusing || row.state == presence.Left) {
			return fmt.Errorf("for a peer that %s, EndOnRefusal ends the session: %t", row.peer, ends)
		}
	}
	var unheard presence.Session
	if unheard.Peer(presence.Rails{Silent: true}).State != presence.Silent {
		return errors.New("a peer that was never heard or checked is not silent")
	}
	return nil
}

func checkRemovals() error {
	const at, wait, ms = time.Minute, 5 * time.Second, time.Millisecond
	for _, row := range []struct {
		member  string
		after   time.Duration
		traffic presence.Traffic
		ends    time.Duration
	}{
		{"is silent", 0, presence.Traffic{Silent: true, Heard: true, Requests: true}, atOnce},
		{"is idle", 0, presence.Traffic{Heard: true}, at + 250*ms},
		{"has not been heard", 0, presence.Traffic{Requests: true}, at + time.Second},
		{"has yet to acknowledge", 0, presence.Traffic{Heard: true, Open: true}, at + time.Second},
		{"has open requests", 0, presence.Traffic{Heard: true, Requests: true}, at + wait},
		{"only gossips", 200 * ms, presence.Traffic{Heard: true, Bytes: 64<<10 - 1}, at + 250*ms},
		{"transfers", 200 * ms, presence.Traffic{Heard: true, Bytes: 64 << 10}, at + 450*ms},
		{"transfers for ever", outage, presence.Traffic{Heard: true, Bytes: 1 << 30}, at + outage},
	} {
		removal := limits.Remove(at, wait, 0)
		for _, now := range []time.Duration{at + row.after, at + row.after + 10*ms} {
			if got := removal.Deadline(now, row.traffic); got != row.ends {
				return fmt.Errorf("the session with a removed member that %s ends at %s, not %s", row.member, got, row.ends)
			}
		}
	}
	return nil
}
