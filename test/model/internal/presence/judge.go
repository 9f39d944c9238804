package presence

import (
	"errors"
	"fmt"
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

var kindNames = map[presence.Kind]string{
	presence.Send: "a sender", presence.Reply: "a reply", presence.Call: "a call", presence.FailFast: "a FailFast call",
	presence.Shutdown: "Shutdown", presence.LastCall: "the last call", presence.Transfers: "the wait for transfers",
	presence.Watch: "a watch",
}

// judge checks the deadlines of all waiters at the end of a run. They start a search, and fill the waitlist, if the run has not.
func (r run) judge() error {
	if r.fullAt == 0 {
		r.fills()
	}
	r.resume()
	return errors.Join(r.judgeSender(presence.Send), r.judgeSender(presence.Reply), r.judgeSearch(presence.Call),
		r.judgeSearch(presence.FailFast), r.judgeSearch(presence.Shutdown), r.judgeEarlyEnds(), r.judgeLog())
}

// expect compares a waiter's deadline with the contract's, and with that for a peer whose old history is unknown.
func (r *run) expect(w presence.Wait, want time.Duration, why string) error {
	w.SearchAt = r.searchAt
	want = max(want, r.now)
	got := max(limits.Deadline(r.peer, w), r.now)
	switch twin := max(limits.Deadline(r.twin, w), r.now); {
	case got < want:
		return fmt.Errorf("%s gives up too early, %s: %s", kindNames[w.Kind], r.describe(got), why)
	case got > want:
		return fmt.Errorf("%s gives up too late, %s: %s", kindNames[w.Kind], r.describe(got), why)
	case got != twin:
		return fmt.Errorf("%s gives up %s, but without the events before a long pause %s",
			kindNames[w.Kind], r.describe(got), r.describe(twin))
	}
	return nil
}

func (r *run) describe(deadline time.Duration) string {
	if deadline == presence.Never {
		return "never"
	}
	return "in " + (deadline - r.now).String()
}

func (r *run) judgeSender(kind presence.Kind) error {
	h := &r.history
	w := presence.Wait{Kind: kind, Since: r.fullAt}
	rechecked := h.failedAt >= r.fullAt
	switch {
	case !h.current:
		return r.expect(w, presence.Never, "time in which the node did not look proves nothing, so it waits for the first attempt")
	case kind == presence.Reply && h.goodbye:
		return r.expect(w, r.now, "its caller has said goodbye")
	case !rechecked && h.responds():
		return r.expect(w, presence.Never, "it waits for an attempt that begins after the waitlist has filled")
	}
	want := h.after(h.lifeAt, outage)
	why := "the node must have looked for the outage limit"
	if stalled := h.after(h.progressAt, 2*outage); stalled < want {
		want, why = stalled, "a process that leaves without progress gets twice the outage limit"
	}
	if exited := h.after(h.lifeAt, refusal); kind == presence.Reply && h.refusing() && exited < want {
		want, why = exited, "its caller refuses connections"
	}
	if recheck := r.fullAt + 250*time.Millisecond; !rechecked && recheck > want {
		want, why = recheck, "a silent host gets 250 ms for a new attempt"
	}
	if h.handshakeEnds() > want {
		want, why = h.handshakeEnds(), "the first answer earns the time for a handshake"
	}
	return r.expect(w, want, why)
}

func (r *run) judgeSearch(kind presence.Kind) error {
	h := &r.history
	w := presence.Wait{Kind: kind, Since: r.searchAt}
	failed := h.failedAt >= r.searchAt
	refused := h.refusing() || h.leaving()
	switch {
	case failed && kind == presence.FailFast && (refused || h.declining()):
		return r.expect(w, r.now, "the peer refuses connections, starts or shuts down")
	case failed && kind == presence.Shutdown && (refused || h.goodbye || h.removedAt != 0):
		return r.expect(w, r.now, "such a peer gets one attempt")
	case failed && kind == presence.Shutdown:
		return r.expect(w, h.after(h.lifeAt, outage), "it waits until a silent peer is away")
	}
	want := max(r.searchAt+outage, h.after(h.lifeAt, outage), h.handshakeEnds())
	return r.expect(w, want, "a search lasts the outage limit, from its start or from the exit of the old process")
}

// judgeEarlyEnds checks the calls that are meant for one process, and those of a node with EndOnRefusal.
func (r *run) judgeEarlyEnds() error {
	h := &r.history
	failed := h.failedAt >= r.searchAt
	impatient := limits
	impatient.EndOnRefusal = true
	ends := func(l presence.Limits, process wire.NodeID) bool {
		w := presence.Wait{Kind: presence.Call, SearchAt: r.searchAt, Since: r.searchAt, Process: process}
		return l.Deadline(r.peer, w) == presence.AtOnce
	}
	switch {
	case ends(limits, oldProcess) != (failed && h.exited):
		return errors.New("a put must end with the first failed attempt if, and only if, its process has said goodbye")
	case ends(limits, wire.NodeID{2}):
		return errors.New("a put ends because of another process's goodbye")
	case ends(impatient, wire.NodeID{}) != (failed && (h.refusing() || h.leaving())):
		return errors.New("with EndOnRefusal, a call must end early if, and only if, its attempt is refused")
	}
	return nil
}

// judgeLog checks, once the search has evidence, whether the peer is expected back, whether its absence deserves a warning, and
// whether callers share an answer.
func (r *run) judgeLog() error {
	h := &r.history
	if (presence.Peer{}).Expected(limits, roundTrip) {
		return errors.New("a peer that no attempt has missed is expected back")
	}
	if !h.current {
		return nil
	}
	awayAt := min(h.after(h.lifeAt, outage), h.after(h.progressAt, 2*outage))
	if !r.peer.Expected(limits, awayAt-1) || r.peer.Expected(limits, awayAt) {
		return errors.New("a peer is expected back until it is away, and no longer")
	}
	quietUntil := h.after(h.lifeAt, outage)
	switch {
	case r.peer.Restarting(limits, quietUntil-1) != h.goodbye, r.peer.Restarting(limits, quietUntil):
		return errors.New("an absence is a restart after a goodbye, until the node has looked for the outage limit")
	case r.peer.JustAnswered(h.seenAt+roundTrip) != h.leaving(), r.peer.JustAnswered(h.seenAt + 100*time.Millisecond):
		return errors.New("only the answer of a leaving process holds for other callers, and for less than 100 ms")
	}
	return nil
}
