package outbound

import (
	"time"

	"railyard/endpoint/session"
)

// Notification delays a put until the message that announces it has credit, and its actor is known to be at the put's node.
// The caller's session.Gate forwards to [Outbox.AdmitPut] and [Outbox.PutEnded].
type Notification struct {
	entry entry
	cache NameCache // stays empty: a notification's bytes are all counted in credit.marked
	put   *session.Op
	// address is the actor's, until it is known to be one of the peer's.
	address string
	charged bool
	ended   bool
}

// Init prepares the notification for a message of the given cost. unverified is the address in the target's PID if that has yet to be
// identified, and otherwise empty.
func (n *Notification) Init(target string, cost uint64, unverified string) {
	n.entry = entry{target: Name{S: target, Cache: &n.cache}, cost: cost, notification: n}
	n.address = unverified
}

// AdmitPut reports whether a put may begin. If not, the outbox resumes it later. If check is not empty, the caller must find out whether
// that address is the peer's, and call AddressChecked.
func (o *Outbox) AdmitPut(now time.Duration, n *Notification, put *session.Op) (begin bool, check string) {
	n.put = put
	if n.address != "" {
		if o.unverified == nil {
			o.unverified = make(map[string][]*Notification)
		}
		if len(o.unverified[n.address]) == 0 { // one check serves all notifications to the address
			check = n.address
		}
		o.unverified[n.address] = append(o.unverified[n.address], n)
		return false, check
	}
	if why := o.obstacle(&n.entry.target, n.entry.cost); why != nil {
		o.full++
		o.noteBlocked(now, &n.entry.target, n.entry.cost, why)
		o.tellDemand(now)
		o.push(now, &n.entry)
		return false, ""
	}
	o.chargeNotification(now, n)
	return true, ""
}

func (o *Outbox) chargeNotification(now time.Duration, n *Notification) {
	n.charged = true
	o.credit.chargeNotification(n.entry.target.S, n.entry.cost)
	o.window.spend(n.entry.target.S, n.entry.cost)
	o.admitted(now, n.entry.target.S, n.entry.cost)
}

// AddressChecked lets the puts that wait for an address go on, or fails them with err.
func (o *Outbox) AddressChecked(now time.Duration, address string, err error) {
	waiting := o.unverified[address]
	delete(o.unverified, address)
	for _, n := range waiting {
		n.address = ""
		if n.ended || o.stopped.Load() { // closing the session ends the put
			continue
		}
		if err != nil {
			o.s.Resume(now, n.put, err)
		} else if begin, _ := o.AdmitPut(now, n, n.put); begin {
			o.s.Resume(now, n.put, nil)
		}
	}
}

// PutEnded records that a put has ended, and reports whether Serve must follow. The notification is in its actor's mailbox now or never
// will be, so a mark can return its credit either way.
func (o *Outbox) PutEnded(n *Notification) (serve bool) {
	n.ended = true
	if n.entry.place != nil {
		return o.remove(&n.entry)
	}
	if !n.charged {
		return false
	}
	o.credit.notificationEnded(n.entry.target.S, n.entry.cost)
	return o.credit.marksDue(o.s) || o.queues.byTarget[n.entry.target.S] != nil // that entry may need the mark now
}
