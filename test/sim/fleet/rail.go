package fleet

import (
	"time"

	"railyard/endpoint/railset"
	"railyard/rail"
	"railyard/supervision"
	"railyard/test/sim/internal/driver"
	"railyard/wire"
)

// railActor is a model of the product's rail actor: it dials with backoff, takes accepted connections, and reports to the rail set.
type railActor struct {
	e       *endpoint
	id      wire.RailID
	dials   bool
	stopped bool
	conn    *conn
	// dialing is the socket of the handshake in progress, or nil.
	dialing *socket
	// failures counts since the last connection. round tells the retry timer in force from older ones.
	failures, round int
}

func (r *railActor) receive(message any) {
	switch m := message.(type) {
	case *rail.Connect, *rail.DialBeside:
		r.dial()
	case *rail.LinkHint:
		if m.Up {
			r.dial()
		} else if r.conn != nil {
			r.conn.Health.Accuse(r.e.w.now)
		}
	case *rail.Accepted:
		s := r.e.accepted[m]
		delete(r.e.accepted, m)
		r.attach(s, m.Generation)
	}
}

func (r *railActor) stop() {
	r.stopped = true
	if r.dialing != nil {
		r.dialing.close()
	}
	if c := r.conn; c != nil {
		r.e.call(func() { r.e.session.Lost(r.e.w.now, c.Gen, rail.ErrStopped) })
	}
}

// dial starts a handshake if the rail has no connection, or a silent one while no other rail is heard.
func (r *railActor) dial() {
	e := r.e
	if !r.dials || r.stopped || r.dialing != nil || r.conn != nil && !e.session.Silent() {
		return
	}
	r.round++
	rails := e.currentRails()
	record, ok := rails.Rail(r.id)
	if !ok {
		return
	}
	if err := rails.Exclusion(record.Path); err != nil {
		r.failed(0, false, err)
		return
	}
	h := &handshake{e: e, rail: r, socket: e.w.newSocket(e.node.nicAt(record.Dial.From), e.peer.nicAt(record.Dial.To))}
	r.dialing = h.socket
	h.start()
}

// failed reports a failed dial or a lost connection, and schedules the next dial.
func (r *railActor) failed(g wire.Generation, carried bool, cause error) {
	e := r.e
	if r.stopped {
		return
	}
	e.post(railset.RailBroke{Broke: &rail.Broke{Rail: r.id, Generation: g, Carried: carried, Failure: supervision.Failure{Err: cause}}})
	delay := e.w.between(time.Millisecond, min(50*time.Millisecond<<min(r.failures, 5), time.Second))
	if e.published.Planned(r.id, g) {
		delay = railset.RetryInterval
	}
	r.failures++
	r.round++
	round := r.round
	e.after(delay, func() {
		if r.round == round {
			r.dial()
		}
	})
}

func (r *railActor) lost(c *conn, cause error) {
	if r.conn == c {
		r.conn = nil
		r.failed(c.Gen.ID, true, cause)
	}
}

// attach makes a socket the rail's connection, and reports whether the session has taken it.
func (r *railActor) attach(s *socket, g wire.Generation) bool {
	e := r.e
	c := &conn{e: e, rail: r, socket: s, attachedAt: e.w.now}
	e.call(func() {
		if s.closed {
			return
		}
		if c.Attach(e.w.now, e.session, r.id, g, c, driver.Beating()) {
			r.conn, r.failures, s.conn, e.conns = c, 0, c, append(e.conns, c)
		}
	})
	if c.Gen == nil {
		s.close()
		return false
	}
	e.w.tally["connections"]++
	e.w.logf("%s: generation %d is attached", c, g)
	s.onReset = func() { e.call(func() { e.session.Lost(e.w.now, c.Gen, errReset) }) }
	e.post(railset.RailJoined{Rail: r.id})
	for _, data := range s.early {
		c.read(data)
	}
	c.beat()
	return true
}
