package rail

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"railyard/supervision"
	"railyard/wire"
)

// EventKind is the type of an [Event].
type EventKind uint8

const (
	// RailUp means that the rail connected for the first time, or finished probation.
	RailUp EventKind = iota + 1
	// RailSuspect means that the rail timed out, and gets no new traffic.
	RailSuspect
	// RailTrusted means that a suspect rail responded before it was retired. It sets Stall if all rails had been silent.
	RailTrusted
	// RailDown means that the rail's connection failed. It sets Class, Cause and InFlight. If it repeats, check the cable, switch port, MTU
	// and driver. A rail that closes because its session ends does not cause it.
	RailDown
	// RailRejoined means that the rail reconnected after Outage.
	RailRejoined
	// RailRetired means that both ends agree on what the failed connection delivered, and other rails take over the rest. It sets
	// InFlight, Rerouted, Gap and Stall.
	RailRetired
	// RailGaveUp means that the policy stopped the rail for the rest of the session. Check that the nodes' settings and versions match.
	RailGaveUp
	// RailNeverUp means that a rail has not connected since the session began. It is still retried. Check its address, route and firewall.
	RailNeverUp
	// EndpointUp means that the first rail to a peer is up.
	EndpointUp
	// EndpointDown means that the session ended, and all pending operations have failed.
	EndpointDown
	// MessageRefused means that a message could not be decoded or delivered, or was not allowed.
	MessageRefused
	// DeviceLink means that the carrier of the NIC named in Local changed. Cause is nil if it came up.
	DeviceLink
	// DeviceWarning means that a NIC is unavailable or misconfigured; Cause has the remedy. Peer is set if it affects only one
	// peer.
	DeviceWarning
	// DeviceIgnored means that discovery skipped the NIC named in Local. It is published for each new peer, and when the reason changes. To
	// use that NIC, name it in a binding.
	DeviceIgnored
	// DeviceJoined means that the address in Local appeared or returned.
	DeviceJoined
	// DeviceGone means that the address in Local has been missing for a minute, and its rails are removed. It is used again if it returns.
	DeviceGone
	// RailEnded means that the rail was removed, because a NIC is gone or another pair replaced it. Its number may be reused.
	RailEnded
	// DeviceDrained means that the NIC named in Local was drained, and nothing is in flight on it.
	DeviceDrained
	// DeviceUndrained means that the NIC named in Local is back in service.
	DeviceUndrained
	// RailRedialed means that a connection stayed much slower than others on the same NICs, and is replaced by one from another port. If
	// that is frequent, look for a congested ECMP route.
	RailRedialed
	// RailDegraded means that the rail works, but is so much slower or lossier than another that traffic avoids it. Cause says which.
	RailDegraded
	// RailRecovered means that the rail is no longer degraded.
	RailRecovered
)

var eventNames = [...]string{
	RailUp: "RailUp", RailSuspect: "RailSuspect", RailTrusted: "RailTrusted", RailDown: "RailDown",
	RailRejoined: "RailRejoined", RailRetired: "RailRetired", RailGaveUp: "RailGaveUp",
	RailNeverUp: "RailNeverUp", EndpointUp: "EndpointUp", EndpointDown: "EndpointDown",
	MessageRefused: "MessageRefused", DeviceLink: "DeviceLink", DeviceWarning: "DeviceWarning",
	DeviceIgnored: "DeviceIgnored", DeviceJoined: "DeviceJoined", DeviceGone: "DeviceGone", RailEnded: "RailEnded",
	DeviceDrained: "DeviceDrained", DeviceUndrained: "DeviceUndrained", RailRedialed: "RailRedialed",
	RailDegraded: "RailDegraded", RailRecovered: "RailRecovered",
}

// String returns the constant's name.
func (k EventKind) String() string {
	if int(k) < len(eventNames) && eventNames[k] != "" {
		return eventNames[k]
	}
	return fmt.Sprintf("EventKind(%d)", uint8(k))
}

// MarshalText returns the constant's name.
func (k EventKind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// Event reports a change of a rail, NIC or endpoint. Fields that its kind does not use are zero.
type Event struct {
	Kind EventKind
	// Peer is the peer's address, Rail the rail's number, and Local and Remote its two ends.
	Peer          string
	Rail          wire.RailID
	Local, Remote string
	Generation    wire.Generation
	// At is the time of the event. Publish sets it if it is zero.
	At time.Time
	// Cause is the reason. Class classifies it for RailDown and RailGaveUp.
	Cause error
	Class supervision.Class
	// InFlight are the bytes that were unacknowledged when the rail went down (RailDown, RailRetired).
	InFlight uint64
	// Rerouted is the part of InFlight that had not arrived. Gap is the time from the last byte received on the failed rail
	// until its connection was retired (RailRetired).
	Rerouted uint64
	Gap      time.Duration
	// Outage is how long the rail was down (RailRejoined).
	Outage time.Duration
	// Missed counts the events that this subscriber lost just before this one because it was slow.
	Missed uint64
	// Stall is the part of Gap for which traffic waited. A recall usually moves that to other rails much earlier (RailRetired).
	// If all rails fall silent, none is retired, and Stall is how long traffic waited for the first to respond again (RailTrusted).
	Stall time.Duration
}

// String formats the event as one log line.
func (e Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s peer=%s rail=%d generation=%d", e.Kind, e.Peer, e.Rail, e.Generation)
	if e.Local != "" || e.Remote != "" {
		fmt.Fprintf(&b, " %s->%s", e.Local, e.Remote)
	}
	if e.Outage > 0 {
		fmt.Fprintf(&b, " outage=%s", e.Outage)
	}
	if e.Gap > 0 {
		fmt.Fprintf(&b, " gap=%s rerouted=%d", e.Gap, e.Rerouted)
	}
	if e.Cause != nil {
		fmt.Fprintf(&b, " cause=%q", e.Cause)
	}
	if e.Missed > 0 {
		fmt.Fprintf(&b, " missed=%d", e.Missed)
	}
	return b.String()
}

// subscriberBuffer is the length of each subscriber's queue. It holds several failovers of every rail.
const subscriberBuffer = 256

// Events broadcasts events without ever waiting for a subscriber. It is safe for concurrent use. The zero value is ready, and a
// nil *Events discards everything.
type Events struct {
	mu          sync.Mutex
	closed      bool
	subscribers map[*subscriber]struct{}
}

// subscriber is one subscription. Events.mu guards its fields, and all sends on its channel.
type subscriber struct {
	to     chan Event
	missed uint64
	// unwatch unregisters the subscription from its context.
	unwatch func() bool
}

// NewEvents returns an Events without subscribers.
func NewEvents() *Events { return &Events{} }

// Subscribe returns a channel of future events, which is closed when ctx ends or on Close. It buffers 256 events. Any beyond that
// are dropped, and counted in the next event's Missed.
func (e *Events) Subscribe(ctx context.Context) <-chan Event {
	s := &subscriber{to: make(chan Event, subscriberBuffer)}
	if e == nil {
		close(s.to)
		return s.to
	}
	e.mu.Lock()
	if e.closed {
		close(s.to)
		e.mu.Unlock()
		return s.to
	}
	if e.subscribers == nil {
		e.subscribers = make(map[*subscriber]struct{})
	}
	e.subscribers[s] = struct{}{}
	s.unwatch = context.AfterFunc(ctx, func() { e.drop(s) })
	e.mu.Unlock()
	return s.to
}

func (e *Events) drop(s *subscriber) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, there := e.subscribers[s]; there {
		delete(e.subscribers, s)
		close(s.to)
	}
}

// Publish sends ev to every subscriber whose buffer is not full.
func (e *Events) Publish(ev Event) {
	if e == nil {
		return
	}
	if ev.At.IsZero() {
		ev.At = time.Now()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for s := range e.subscribers {
		ev.Missed = s.missed
		select {
		case s.to <- ev:
			s.missed = 0
		default:
			s.missed++
		}
	}
}

// Close ends all subscriptions; later ones are closed at once. Events not yet received stay readable.
func (e *Events) Close() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	for s := range e.subscribers {
		s.unwatch()
		close(s.to)
	}
	clear(e.subscribers)
}
