// Package driver calls a session as an endpoint and its transports do, for all simulators. They supply the socket, and decide when each
// step happens.
//
// Write and Read are whole socket calls. A simulator that lets other things happen in the middle of one takes the steps itself: Plan, Send
// and Wrote, or Want, Receive, Got and Deliver. The session may have effects after every step.
package driver

import (
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

// Conn is one end of a connection: the transport of a generation, and its failure detector.
type Conn struct {
	Gen *session.Generation
	// Out and In are the plans of the current write and read.
	Out rma.Gather
	In  rma.Scatter

	Health  *rail.Health
	Suspect bool // the failure detector's last verdict

	session *session.Session
}

// Attach opens a generation of a rail, and reports whether the session has taken it. The generation's User is user.
func (c *Conn) Attach(now time.Duration, s *session.Session, id wire.RailID, g wire.Generation, user any, terms session.Terms) bool {
	c.session, c.Health = s, rail.NewHealth(rail.HealthConfig{}, now)
	c.Gen = attach(now, s.Lane(id), g, user, terms)
	return c.Gen != nil
}

// Beating returns the terms of a connection whose failure detector runs with its default settings.
func Beating() session.Terms {
	health := rail.HealthConfig{}.WithDefaults()
	return session.Terms{Beat: health.Beat, IdleBeat: health.IdleBeat}
}

// Plan begins a write, and reports whether there is anything to write.
func (c *Conn) Plan(now time.Duration) bool { return c.Gen.Fill(now, &c.Out) }

// Send completes the plan, and passes it to socket, which returns how many bytes it has taken. Send reports false, and does not call
// socket, if the session has given the plan up.
func (c *Conn) Send(socket func(*rma.Gather) int) (n int, sent bool) {
	c.Out.Seal()
	if !c.Gen.Capture() {
		return 0, false
	}
	c.Out.Acquire()
	defer c.Out.Release()
	return socket(&c.Out), true
}

// Wrote ends a write of n bytes.
func (c *Conn) Wrote(now time.Duration, n int) error { return c.Gen.Wrote(now, &c.Out, n) }

// Write makes one write, and reports whether there was anything to write.
func (c *Conn) Write(now time.Duration, socket func(*rma.Gather) int) (planned bool, err error) {
	if !c.Plan(now) {
		return false, nil
	}
	n, _ := c.Send(socket)
	return true, c.Wrote(now, n)
}

// Want begins a read.
func (c *Conn) Want(now time.Duration) error { return c.Gen.Want(now, &c.In) }

// Receive passes the plan to socket, which returns how many bytes it has stored. Receive reports false, and does not call socket, if the
// plan's memory has been revoked.
func (c *Conn) Receive(socket func(*rma.Scatter) int) (n int, received bool) {
	if !c.In.Acquire() {
		return 0, false
	}
	defer c.In.Release()
	return socket(&c.In), true
}

// Got reports a read of n bytes, and returns its first deliveries.
func (c *Conn) Got(now time.Duration, n int) ([]session.Delivery, error) {
	c.In.Tally(n)
	return c.Gen.Got(now, &c.In, n)
}

// Deliver ends a read of n bytes. It calls Got, does the work that the session leaves to the reader, and passes each message to deliver.
func (c *Conn) Deliver(now time.Duration, n int, deliver func(*session.Delivery)) error {
	batch, err := c.Got(now, n)
	for {
		switch {
		case c.Gen.Paused():
			c.Gen.Work()
			batch, err = c.Gen.Resume(now)
		case len(batch) > 0:
			for i := range batch {
				deliver(&batch[i])
			}
			batch, err = c.Gen.Delivered(now)
		default:
			return err
		}
	}
}

// Read makes one read.
func (c *Conn) Read(now time.Duration, socket func(*rma.Scatter) int, deliver func(*session.Delivery)) error {
	if err := c.Want(now); err != nil {
		return err
	}
	n, _ := c.Receive(socket)
	return c.Deliver(now, n, deliver)
}

// Obey does what the failure detector asks for, and reports whether that has changed Suspect.
func (c *Conn) Obey(now time.Duration, a rail.Assessment) (changed bool) {
	if a.SendBeat {
		c.session.Beat(now, c.Gen)
	}
	suspect := a.Verdict == rail.Unhealthy
	switch {
	case suspect == c.Suspect:
		return false
	case suspect:
		c.session.Suspect(now, c.Gen, a.Cause)
	default:
		c.session.Trust(now, c.Gen)
	}
	c.Suspect = suspect
	return true
}

// Alarm keeps one timer for the deadlines of a session. The zero value is not set.
type Alarm struct{ at time.Duration }

// Set reports whether a deadline, which is 0 for none, needs a new timer. When that fires, its owner calls Ring.
func (a *Alarm) Set(deadline time.Duration) bool {
	if deadline == 0 || a.at != 0 && a.at <= deadline {
		return false
	}
	a.at = deadline
	return true
}

// Ring reports whether the timer for a deadline still counts. It does not if an earlier deadline has come in between.
func (a *Alarm) Ring(deadline time.Duration) bool {
	if a.at != deadline {
		return false
	}
	a.at = 0
	return true
}
