package outbound

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"railyard/wire"
)

// StallReport is how long a receiver holds a query before it sends a wire.WindowStall.
const StallReport = time.Second

// ControlCredit is how far control messages may exceed a window that is smaller than its maximum.
const ControlCredit = 64 << 10

// Bounds on the names that a peer can make an outbox keep. A correct peer stays below both.
const (
	MaxControl = 256
	// ownControl is how many control actors a node names besides those of its application.
	ownControl = 2
	maxPaused  = 16 << 10
)

// peerWindow is the sender's side of a window that follows the receiver's memory budget (package inbound).
//
// The session still enforces the maximum, and returns credit. The outbox keeps to the current size, and says when that is too small.
type peerWindow struct {
	demand, told wire.Demand
	paused       map[string]*pause
	// control lists the control actors that the peer has named.
	control []string
}

// pause is what a paused actor may still be sent: as much as keeps its backlog within the allowance, or half of what it has processed.
// A large backlog then shrinks, and yet its sender keeps moving.
type pause struct{ allowance, earned uint64 }

func (w *peerWindow) earn(target string, processed uint64) {
	if p := w.paused[target]; p != nil {
		p.earned += processed / 2
	}
}

func (w *peerWindow) spend(target string, cost uint64) {
	if len(w.paused) == 0 {
		return
	}
	if p := w.paused[target]; p != nil {
		p.earned -= min(p.earned, cost)
	}
}

// FirstMessageFactor is how many times a pause's allowance a sender without a backlog may send in one message. The allowance is sized for
// all senders at once, and such a sender is rarely one of many.
const FirstMessageFactor = 4

// pauses reports whether a pause holds a message back. An expedited one passes unless the actor may hold no more at all.
func (o *Outbox) pauses(target *Name, cost uint64, expedited bool) bool {
	if len(o.window.paused) == 0 {
		return false
	}
	p := o.window.paused[target.S]
	if p == nil || cost <= p.earned || expedited && p.allowance > 0 {
		return false
	}
	if q := o.queues.byTarget[target.S]; q != nil && q.resumed {
		return false
	}
	if inFlight := o.credit.inFlight(target); inFlight > 0 {
		return inFlight+cost > p.allowance
	}
	return (cost+FirstMessageFactor-1)/FirstMessageFactor > p.allowance
}

// inUse returns how much of the peer's window is in flight or unprocessed.
func (o *Outbox) inUse() uint64 { return o.s.PeerWindow() - min(o.s.PeerWindow(), o.Free()) }

// reserve returns the part of the peer's maximum window that only control messages may use. The largest message still fits beside it.
func (o *Outbox) reserve() uint64 {
	if o.control == nil {
		return 0
	}
	most := o.s.PeerWindow()
	return min(max(most/32, 32<<10), most/4)
}

// isControl reports whether a message may use the reserve. Replies to futures may, which saves small ones the mark of a loan.
func (o *Outbox) isControl(target *Name, cost uint64) bool {
	matches := func(pattern string) bool {
		prefix, wild := strings.CutSuffix(pattern, "*")
		return pattern == target.S || wild && strings.HasPrefix(target.S, prefix)
	}
	return cost <= o.reserve() &&
		(target.Cache.Once || slices.ContainsFunc(o.control, matches) || slices.ContainsFunc(o.window.control, matches))
}

// controlLimit returns how much may be in use with a control message.
func (o *Outbox) controlLimit() uint64 {
	size := o.s.PeerWindowSize()
	if size == 0 && o.window.demand.Resizes == 0 { // the peer has yet to say which actors are paused
		return 0
	}
	return min(max(size, o.window.told.InUse)+ControlCredit+o.credit.borrowed, o.s.PeerWindow())
}

// noteBlocked records why a message has to wait, for the next Demand, and asks whether its target makes progress.
func (o *Outbox) noteBlocked(now time.Duration, target *Name, cost uint64, why error) {
	if errors.Is(why, errQueued) || errors.Is(why, errUnacked) {
		return
	}
	d := &o.window.demand
	d.More = d.More || !errors.Is(why, errPaused)
	switch {
	case errors.Is(why, errMemory):
		d.Oldest, d.Least = cmp.Or(d.Oldest, cost), min(cmp.Or(d.Least, cost), cost)
	case errors.Is(why, errShare), errors.Is(why, errPaused):
		o.credit.markAll(now, o.s, target) // the actor may have processed what is not marked yet
	}
	o.credit.query(now, o.s, target.S)
}

// tellDemand sends the peer a Demand if it differs from the last one.
func (o *Outbox) tellDemand(now time.Duration) {
	w, size := &o.window, o.s.PeerWindowSize()
	d := w.demand
	if size == o.s.PeerWindow() {
		d = wire.Demand{Resizes: d.Resizes}
	}
	d.InUse = o.inUse() - min(o.inUse(), o.credit.borrowed)
	if d.Resizes == w.told.Resizes {
		d.InUse = min(d.InUse, w.told.InUse) // it may not rise by what control messages take
	}
	if d.InUse <= size {
		d.InUse = 0
	} else {
		o.s.AwaitRoom()
	}
	if d != w.told {
		w.told = d
		o.sendControl(now, wire.ControlDemand, d.Encode())
	}
}

// HandleNotice takes the payload of a wire.ControlWindow, and sends what it allows. If it returns true, the caller owes a
// call of AnswerInquiry.
func (o *Outbox) HandleNotice(now time.Duration, payload []byte) (inquiry bool) {
	n, ok := wire.ParseWindowChange(payload)
	if !ok || o.stopped.Load() {
		return false
	}
	switch w := &o.window; n.Kind {
	case wire.WindowResize:
		o.s.SetPeerWindowSize(n.Size)
		w.demand = wire.Demand{Resizes: w.demand.Resizes + 1}
	case wire.WindowPause:
		if w.paused == nil {
			w.paused = make(map[string]*pause)
		}
		if p := w.paused[n.Actor]; p != nil {
			p.allowance = n.Size
		} else if len(w.paused) < maxPaused {
			w.paused[n.Actor] = &pause{allowance: n.Size}
		}
	case wire.WindowResume:
		delete(w.paused, n.Actor)
		if q := o.queues.byTarget[n.Actor]; q != nil {
			q.resumed = true
		}
	case wire.WindowStall:
		if _, open := o.credit.queries[n.Actor]; open {
			o.credit.queries[n.Actor] = query{since: now - StallReport, stalled: true}
		}
	case wire.WindowInquiry:
		return true
	case wire.WindowChainLength:
		o.chainAnswered(now, n.Size)
		return false
	case wire.WindowBlocked:
		o.reasons.blocked.note(now)
		return false
	case wire.WindowMoving:
		o.reasons.movedAt = now
	case wire.WindowControl:
		if len(w.control) < MaxControl+ownControl {
			w.control = append(w.control, n.Actor)
		}
	}
	o.Serve(now)
	return false
}

// Notify sends a notice about this node's own window to the peer.
func (o *Outbox) Notify(now time.Duration, n wire.WindowChange) {
	if o.stopped.Load() {
		return
	}
	if n.Kind == wire.WindowBlocked && o.blocksAtStuckActor(now) { // that actor may be waiting for this node, as in Shutdown
		return
	}
	if n.Kind == wire.WindowResize {
		o.s.SetWindowSize(now, n.Size)
	}
	o.sendControl(now, wire.ControlWindow, n.Encode())
}

// sendControl is Session.SendControl. That fails only if the session is ending, and then nothing waits for the message.
func (o *Outbox) sendControl(now time.Duration, c wire.Control, payload []byte) {
	_ = o.s.SendControl(now, c, payload)
}
