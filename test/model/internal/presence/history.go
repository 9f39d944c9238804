package presence

import (
	"time"

	"railyard/endpoint/flow/presence"
)

// history is what the contract needs to know of a run. Its times are on a stopwatch that runs only while the node looks for the peer.
type history struct {
	watch      time.Duration // the stopwatch's reading at seenAt
	lifeAt     time.Duration // at the last sign of life
	progressAt time.Duration // at the last progress

	// The other times are real.
	seenAt     time.Duration // of the latest evidence
	failedAt   time.Duration // when the latest failed attempt began
	answeredAt time.Duration // the first answer of this absence
	removedAt  time.Duration

	// current is set if there is evidence of an absence, and the node has not stopped looking since. last says what it is.
	current bool
	last    presence.Outcome
	// unasked is set if that evidence is a goodbye.
	unasked bool
	// goodbye is set if the absence began with one, and exited if oldProcess has said it.
	goodbye, exited bool
}

// lookAgain stops the stopwatch for the pause before a search. It reports whether that was so long that the peer counts as new.
func (h *history) lookAgain(now time.Duration) (long bool) {
	if now-h.removedAt > outage {
		h.removedAt = 0
	}
	pause := now - h.seenAt
	if pause > outage {
		*h = history{removedAt: h.removedAt, exited: h.exited}
	}
	if pause > time.Second || !h.current {
		h.current = false
		h.seenAt = now
	}
	return pause > outage
}

func (h *history) attempted(now time.Duration, a presence.Attempt) {
	h.watch += now - h.seenAt
	h.seenAt = now
	switch a.Outcome {
	case presence.SearchExpired:
		if h.current {
			return
		}
	case presence.Answered:
		if h.answeredAt == 0 {
			h.answeredAt = now
		}
	default:
		h.failedAt = a.BeganAt
	}
	h.current = true
	h.unasked = false
	h.last = a.Outcome
	if h.leaving() {
		h.goodbye = true
		h.lifeAt = h.watch
	}
	if a.Outcome == presence.StillFlushing {
		h.progressAt = h.watch
	}
}

func (h *history) sessionEnded(now time.Duration, goodbye, expired bool) {
	*h = history{seenAt: now, current: goodbye || expired, unasked: goodbye, goodbye: goodbye, exited: goodbye}
	if expired {
		h.watch = outage
	}
}

func (h *history) leaving() bool {
	return h.current && (h.last == presence.StillLeaving || h.last == presence.StillFlushing)
}

func (h *history) refusing() bool { return h.current && h.last == presence.Refused }

func (h *history) declining() bool { return h.current && h.last == presence.Declined }

// responds reports whether the host is known to be there, so that another attempt takes only a round trip.
func (h *history) responds() bool { return h.unasked || h.leaving() || h.refusing() || h.declining() }

// after returns when the stopwatch will show d more than a reading, if the node goes on looking.
func (h *history) after(reading, d time.Duration) time.Duration {
	return h.seenAt + reading + d - h.watch
}

// handshakeEnds returns until when a peer that has answered may take to open a session.
func (h *history) handshakeEnds() time.Duration {
	if h.answeredAt == 0 {
		return 0
	}
	return h.answeredAt + handshake
}
