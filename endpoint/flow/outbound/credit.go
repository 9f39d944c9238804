package outbound

import (
	"time"

	"railyard/endpoint/session"
	"railyard/wire"
)

// minShareDivisor sets a target's minimum share: it may always have 1/128 of the window in flight.
const minShareDivisor = 128

// ReportStep returns how many bytes to one target are covered by a mark. It is half of the minimum share, so the remainder that
// has not been reported never blocks a sender.
func ReportStep(window uint64) uint64 { return window / (2 * minShareDivisor) }

// markStep is ReportStep for a window that may be far below its maximum.
func markStep(s *session.Session) uint64 {
	return min(ReportStep(s.PeerWindow()), max(s.PeerWindowSize()/16, 4<<10))
}

// credit tracks how much of the peer's window each target actor holds. The session only knows the sum.
//
// After each ReportStep bytes to a target, the sender follows them with a mark, and the peer returns the mark once the actor has processed
// them. Neither end keeps anything for an actor that has nothing in flight.
type credit struct {
	// marked counts, by target, the bytes of marks that have not returned, and of notifications that have no mark yet.
	marked map[string]uint64
	// notified is the notifications' part of marked. They travel with their puts, so the session's own count omits them.
	notified uint64
	// unmarked holds the notifications whose puts have ended and that have no mark yet.
	unmarked tally
	// loans holds the cost of each reply that was sent without credit, until its mark returns. borrowed is their sum, and part of notified.
	loans    map[string]uint64
	borrowed uint64
	// queries has the targets whose query has not returned.
	queries map[string]query
}

// tally sums bytes by target, and remembers the order in which the targets appeared.
type tally struct {
	targets []string
	bytes   map[string]uint64
	sum     uint64
}

func (t *tally) add(target string, n uint64) {
	if t.bytes == nil {
		t.bytes = make(map[string]uint64)
	}
	if t.bytes[target] == 0 {
		t.targets = append(t.targets, target)
	}
	t.bytes[target] += n
	t.sum += n
}

// free returns the unused part of the peer's window.
func (c *credit) free(s *session.Session) uint64 {
	free := s.Free()
	return free - min(free, c.notified)
}

// inFlight returns how many bytes a target has not processed, as far as this node knows.
func (c *credit) inFlight(target *Name) uint64 { return target.Cache.unmarked + c.marked[target.S] }

// charge adds a message that the session has taken to its target's share.
func (c *credit) charge(now time.Duration, s *session.Session, target *Name, cost uint64) {
	if target.Cache.Once {
		return
	}
	target.Cache.unmarked += cost
	if target.Cache.unmarked >= markStep(s) {
		c.mark(now, s, target)
	}
}

// mark sends a mark for a target's messages since its last one.
func (c *credit) mark(now time.Duration, s *session.Session, target *Name) {
	cache := target.Cache
	c.addMarked(target.S, cache.unmarked)
	sendMark(now, s, cache.name, cache.unmarked, 0)
	cache.unmarked = 0
}

// markAll sends the marks that would otherwise wait for more traffic, so that all of a target's share can come back.
func (c *credit) markAll(now time.Duration, s *session.Session, target *Name) {
	if target.Cache.unmarked > 0 {
		c.mark(now, s, target)
	}
	if c.unmarked.bytes[target.S] > 0 {
		c.markNotifications(now, s)
	}
}

// query sends an empty mark, unless one is in flight. It returns as soon as the target has processed any message. Other marks can be behind
// a long backlog from other nodes, and so cannot tell a slow actor from a stuck one.
func (c *credit) query(now time.Duration, s *session.Session, target string) {
	if _, open := c.queries[target]; open {
		return
	}
	c.setQuery(target, query{since: now})
	sendMark(now, s, session.Inline(target), 0, 0)
}

func (c *credit) setQuery(target string, q query) {
	if len(c.queries) == 0 { // a new map, because an emptied one keeps its memory
		c.queries = make(map[string]query)
	}
	c.queries[target] = q
}

// noteProgress records that a target has processed something.
func (c *credit) noteProgress(now time.Duration, target string) {
	if _, open := c.queries[target]; open {
		c.queries[target] = query{since: now}
	}
}

func (c *credit) addMarked(target string, n uint64) {
	if c.marked == nil {
		c.marked = make(map[string]uint64)
	}
	c.marked[target] += n
}

// chargeNotification adds a notification whose put begins to its target's share.
func (c *credit) chargeNotification(target string, cost uint64) {
	c.addMarked(target, cost)
	c.notified += cost
}

// notificationEnded records that a notification's put has ended. Only now may a mark follow: it could have overtaken the put.
func (c *credit) notificationEnded(target string, cost uint64) { c.unmarked.add(target, cost) }

// marksDue reports whether enough notifications have ended to be worth their marks.
func (c *credit) marksDue(s *session.Session) bool {
	return c.unmarked.sum >= markStep(s)
}

// markNotifications sends marks for the notifications whose puts have ended.
func (c *credit) markNotifications(now time.Duration, s *session.Session) {
	for _, target := range c.unmarked.targets {
		size := c.unmarked.bytes[target]
		sendMark(now, s, session.Inline(target), size, size)
	}
	c.unmarked = tally{}
}

// maxBorrowed is how many bytes of replies may be in flight without credit before the next has to wait for them.
const maxBorrowed = 1 << 20

// mayBorrow reports whether a reply to a future may be sent without credit, as a system message. The peer has asked for it, and whatever
// holds its credit may be waiting for it. It takes no place in a mailbox, so only the peer's bound on incomplete messages applies.
func (c *credit) mayBorrow(s *session.Session, cost uint64) bool {
	return c.borrowed < maxBorrowed && s.Unacknowledged()+cost <= s.PeerWindow()
}

// borrow records a reply that mayBorrow has allowed, and that the session has taken.
func (c *credit) borrow(now time.Duration, s *session.Session, target string, cost uint64) {
	if c.loans == nil {
		c.loans = make(map[string]uint64)
	}
	c.loans[target] += cost
	c.borrowed += cost
	c.chargeNotification(target, cost)
	sendMark(now, s, session.Inline(target), cost, cost)
}

// sendMark sends a mark for size bytes, of which notified were notifications.
func sendMark(now time.Duration, s *session.Session, target *session.Name, size, notified uint64) {
	payload := wire.CreditMark{Size: size, Notified: notified, Target: target.S}.Encode()
	// This fails only if the session is ending, and then no sender waits for the mark.
	_ = s.Send(now, &session.Message{Target: target, Type: s.Intern(wire.MarkType), System: true, Payload: payload})
}

// apply takes a report, which is a returned mark. A claim of more than was sent counts as everything.
func (c *credit) apply(report wire.CreditMark) {
	target, size, notified := report.Target, report.Size, report.Notified
	if size == 0 {
		delete(c.queries, target)
	}
	c.notified -= min(c.notified, notified)
	if loan := c.loans[target]; loan > notified {
		c.loans[target], c.borrowed = loan-notified, c.borrowed-notified
	} else if loan > 0 {
		c.borrowed -= loan
		delete(c.loans, target)
	}
	if c.marked[target] > size {
		c.marked[target] -= size
	} else {
		delete(c.marked, target)
	}
}

// HandleReport takes the payload of a wire.ControlReport, and sends what the returned credit allows.
func (o *Outbox) HandleReport(now time.Duration, payload []byte) {
	report, ok := wire.ParseCreditMark(payload)
	if !ok || o.stopped.Load() {
		return
	}
	notified, target, processed := o.credit.notified, report.Target, report.Size
	o.credit.apply(report)
	o.window.earn(target, processed)
	o.noteReport(now, target, processed)
	// A report frees only its target's share. With thousands of queues, a scan of all for each report would take quadratic time.
	if o.credit.notified != notified || o.priority.entry != nil {
		o.Serve(now)
	} else {
		o.serveTarget(now, target)
	}
}

// InFlight returns how many bytes count against a target's share.
func (o *Outbox) InFlight(target Name) uint64 {
	target.Cache.bind(o.s)
	return o.credit.inFlight(&target)
}

// ReturnMark sends the payload of one of the peer's credit marks back.
func (o *Outbox) ReturnMark(now time.Duration, payload []byte) {
	if !o.stopped.Load() {
		o.sendControl(now, wire.ControlReport, payload)
	}
}
