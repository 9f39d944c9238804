package fleet

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"railyard/endpoint/railset"
	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/test/sim/internal/driver"
	"railyard/wire"
)

// conn moves the bytes of one generation between its session and its socket, and runs its failure detector.
type conn struct {
	driver.Conn
	e          *endpoint
	rail       *railActor
	socket     *socket
	attachedAt time.Duration
	// checks counts the health checks. A timer that was set before the latest one is stale.
	checks int
	// steadySince is since when the lane has been fit for data without a break, or 0.
	steadySince time.Duration
}

// chunk is the bytes of one write. avoidable says that they hold application data for which the writer had another lane.
type chunk struct {
	bytes     []byte
	avoidable bool
}

func (c *conn) String() string {
	return fmt.Sprintf("%s rail %d (%s to %s)", c.e, c.rail.id, c.socket.nic, c.socket.peer.nic)
}

// call runs f on the session, and then does what releasing the endpoint's lock does.
func (e *endpoint) call(f func()) {
	if e.ended {
		return
	}
	f()
	for _, effect := range e.session.Effects(nil) {
		e.apply(effect)
	}
	if err := e.session.Closed(); err != nil && !e.ended {
		e.w.fail("sessions", "%s has closed itself: %v", e, err)
	}
	if at := e.session.Deadline(); e.alarm.Set(at) {
		e.after(at-e.w.now, func() {
			if e.alarm.Ring(at) {
				e.call(func() { e.session.Tick(e.w.now) })
			}
		})
	}
	if e.watched != nil && e.watched.Outdated(e.w.now, e.session) {
		e.watched = nil
		e.post(railset.LanesChanged{})
	}
	observeLanes(e)
}

func (e *endpoint) apply(effect session.Effect) {
	switch effect.Kind {
	case session.Wake:
		e.after(e.w.between(0, 50*time.Microsecond), effect.Gen.User.(*conn).write)
	case session.Killed:
		c := effect.Gen.User.(*conn)
		c.socket.close()
		e.conns = slices.DeleteFunc(slices.Clone(e.conns), func(other *conn) bool { return other == c })
		e.post(railset.LaneFailed{Rail: c.rail.id, Cause: effect.Err})
		c.rail.lost(c, effect.Err)
		e.post(railset.LanesChanged{})
	case session.LaneUp:
		id := effect.Gen.Lane().ID
		if r, _ := e.published.Rail(id); r.MayCarry() {
			e.startApp()
		}
		e.post(railset.LaneUp{Rail: id})
		e.post(railset.LanesChanged{})
	case session.Overdue:
		for _, c := range e.conns {
			e.after(0, func() {
				c.Health.Urge()
				c.beat()
			})
		}
	case session.PeerLeft:
		e.after(0, func() { e.end("the peer has left") })
	default: // there are no operations, and the window is never full
	}
}

func (c *conn) write() {
	c.e.call(func() {
		for planned := true; planned; {
			var err error
			if planned, err = c.Write(c.e.w.now, c.send); err != nil {
				c.e.w.fail("sessions", "%s cannot write: %v", c, err)
			}
		}
	})
}

func (c *conn) send(out *rma.Gather) int {
	data := chunk{bytes: bytes.Join(out.Bufs, nil)}
	if hasAppData(data.bytes) {
		data.avoidable = checkRoles(c)
	}
	far := c.socket.peer
	c.socket.send(func() {
		if far.conn == nil {
			far.early = append(far.early, data)
		} else {
			far.conn.read(data)
		}
	})
	return len(data.bytes)
}

func (c *conn) read(data chunk) {
	e, now := c.e, c.e.w.now
	for b := data.bytes; len(b) > 0 && !c.Gen.Fenced() && e.w.violation == nil; {
		checkDrainedNICsAreIdle(c, data)
		e.call(func() {
			if c.Want(now) != nil {
				b = nil
				return
			}
			n, _ := c.Receive(func(in *rma.Scatter) int { return in.Spread(b) })
			b = b[n:]
			if err := c.Deliver(now, n, e.deliver); err != nil {
				e.w.fail("sessions", "%s refuses what it reads: %v", c, err)
			}
		})
	}
}

// beat runs the failure detector, as the rail actor does.
func (c *conn) beat() {
	e, now := c.e, c.e.w.now
	if c.Gen.Fenced() {
		return
	}
	a := c.Health.Assess(now, c.Vitals(now, e.published))
	e.call(func() {
		if c.Obey(now, a) && c.Suspect {
			e.post(railset.LaneFailed{Rail: c.rail.id, Cause: a.Cause})
			e.post(railset.LanesChanged{})
		}
	})
	c.checks++
	checks := c.checks
	e.after(min(a.Next-now, 250*time.Millisecond), func() {
		if c.checks == checks {
			c.beat()
		}
	})
}

// The targets of messages.
const (
	railsTarget = "rails"
	appTarget   = "app"
)

func (e *endpoint) send(target string, payload []byte) {
	e.call(func() {
		name := e.session.Intern(target)
		err := e.session.Send(e.w.now, &session.Message{Target: name, Type: name, System: target == railsTarget, Payload: payload})
		if err != nil && !e.closing {
			e.w.logf("%s cannot send to %s: %v", e, target, err) // the peer has said goodbye
		}
	})
}

func (e *endpoint) sendUpdate(m *wire.Devices) {
	switch {
	case m.GetVacated() != 0:
		e.w.tally["drains confirmed to a peer"]++
	case m.GetRedial() != nil:
		e.w.tally["requests to close an emptied connection"]++
	case len(m.GetPaths()) > 0:
		e.w.tally["reports sent by message"]++
	default:
		e.w.tally["lists sent"]++
	}
	e.send(railsTarget, e.must(wire.AppendDevices(nil, m)))
}

func (e *endpoint) deliver(d *session.Delivery) {
	if d.Target.S == appTarget {
		checkMessageOrder(e, d.Payload)
		return
	}
	m, err := wire.ParseDevices(d.Payload)
	if err != nil {
		e.w.fail("reports", "%s: %v", e, err)
		return
	}
	e.post(railset.MessageReceived{Message: m})
}
