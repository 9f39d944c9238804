package presence

import (
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

const (
	outage    = 30 * time.Second
	refusal   = time.Second
	handshake = 5 * time.Second
	roundTrip = time.Millisecond
)

var (
	limits     = presence.Limits{Outage: outage, Refusal: refusal, Handshake: handshake}
	oldProcess = wire.NodeID{1}
)

// run is the state after a sequence of events at one address.
type run struct {
	now      time.Duration
	searchAt time.Duration // 0 while the node does not look
	fullAt   time.Duration // when the waitlist filled, or 0
	resumed  bool          // the history has the search
	peer     presence.Peer
	// twin gets the same events, but none from before a long pause.
	twin    presence.Peer
	history history
}

func start() run { return run{now: 100 * time.Millisecond} }

var events = []struct {
	name  string
	apply func(*run)
}{
	{"goodbye", func(r *run) { r.sessionEnds(true, false) }},
	{"the session expires", func(r *run) { r.sessionEnds(false, true) }},
	{"the session ends otherwise", func(r *run) { r.sessionEnds(false, false) }},
	{"the peer connects", (*run).connects},
	{"the cluster removes it", (*run).removes},
	{"no answer for 1 s", func(r *run) { r.attempt(time.Second, presence.Unanswered) }},
	{"no answer for 28 s", func(r *run) { r.attempt(28*time.Second, presence.Unanswered) }},
	{"a refusal", func(r *run) { r.attempt(roundTrip, presence.Refused) }},
	{"refusals for 17 s", func(r *run) { r.attempt(17*time.Second, presence.Refused) }},
	{"a declined connection", func(r *run) { r.attempt(roundTrip, presence.Declined) }},
	{"still leaving for 37 s", func(r *run) { r.attempt(37*time.Second, presence.StillLeaving) }},
	{"still flushing for 37 s", func(r *run) { r.attempt(37*time.Second, presence.StillFlushing) }},
	{"an answer", func(r *run) { r.attempt(roundTrip, presence.Answered) }},
	{"the search expires", (*run).expires},
	{"the waitlist fills", (*run).fills},
	{"a pause of 0.6 s", func(r *run) { r.pause(600 * time.Millisecond) }},
	{"a pause of 20 s", func(r *run) { r.pause(20 * time.Second) }},
	{"a pause of 31 s", func(r *run) { r.pause(31 * time.Second) }},
}

func (r *run) both(change func(*presence.Peer)) {
	change(&r.peer)
	change(&r.twin)
}

func (r *run) pause(d time.Duration) {
	r.searchAt = 0
	r.fullAt = 0
	r.now += d
}

// look starts a search, unless one is running.
func (r *run) look() {
	if r.searchAt == 0 {
		r.searchAt = r.now
		r.resumed = false
	}
}

// resume ends the pause before the search. A search that ends before its first attempt has seen nothing, and does not.
func (r *run) resume() {
	if r.resumed {
		return
	}
	r.resumed = true
	if r.history.lookAgain(r.searchAt) {
		r.twin = presence.Peer{}
		if r.history.removedAt != 0 {
			r.twin.Removed(r.history.removedAt)
		}
	}
}

func (r *run) fills() {
	r.look()
	r.now += roundTrip
	r.fullAt = r.now
}

// attempt reports the last of the attempts of a period. They all end in the same way.
func (r *run) attempt(period time.Duration, how presence.Outcome) {
	r.look()
	r.resume()
	r.now += period
	a := presence.Attempt{SearchAt: r.searchAt, BeganAt: r.now - min(period, time.Second), Outcome: how}
	r.both(func(p *presence.Peer) { p.Attempted(limits, r.now, a) })
	r.history.attempted(r.now, a)
}

func (r *run) expires() {
	r.look()
	r.attempt(max(r.searchAt+outage-r.now, roundTrip), presence.SearchExpired)
	r.pause(0)
}

func (r *run) sessionEnds(goodbye, expired bool) {
	r.connects()
	r.now += 3 * time.Second
	var s presence.Session
	if goodbye {
		s.Note(presence.Goodbye)
	}
	ending := presence.Ending{Last: s.Peer(presence.Rails{Silent: true}), Expired: expired, Process: oldProcess}
	r.both(func(p *presence.Peer) { p.Ended(limits, r.now, ending) })
	r.history.sessionEnded(r.now, goodbye, expired)
}

func (r *run) connects() {
	r.pause(roundTrip)
	r.both(func(p *presence.Peer) { p.Connected(r.now) })
	r.history = history{seenAt: r.now}
}

func (r *run) removes() {
	r.both(func(p *presence.Peer) { p.Removed(r.now) })
	r.history.removedAt = r.now
}
